// Package workload generates users and operations. Both are pure functions of a seed and a sequence number, so a run
// can be repeated.
package workload
