// Package membership lets an operator inspect and change a cluster's nodes. It sends the text commands of package
// resize, checks a plan before it begins, and follows a running operation for the metrics and the console. The
// operation itself is in the cluster state, so any gateway can report on it, and a restart loses nothing.
package membership
