// Package fault plans faults and turns them into scripts that run concurrently with a load. There are two kinds of
// plan. A timeline has steps at fixed times. A trial is one random fault, chosen from a seed, followed by a wait until
// the cluster is in sync. Package cluster performs the individual steps.
package fault
