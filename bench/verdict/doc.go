// Package verdict decides whether a run passed. It separates delays that the target caused from those that the load
// generator's machine caused, evaluates assertions, and defines bench's exit codes.
package verdict
