// Package fault plans faults and turns them into scripts that run beside a load. A timeline has steps at fixed times.
// A trial is one fault, drawn from a seed, followed by a wait until the cluster is in sync. Package cluster performs
// the individual steps.
package fault
