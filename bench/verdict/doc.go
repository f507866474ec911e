// Package verdict decides whether a run passed. It separates late requests that the target caused from those that this
// machine caused, evaluates assertions, and defines bench's exit codes.
package verdict
