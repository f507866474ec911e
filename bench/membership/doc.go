// Package membership adds, drains and replaces the nodes of a local cluster as an operator would, through its gateway.
// It can kill chosen nodes in chosen phases of such an operation.
package membership
