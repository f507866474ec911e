// Package cluster runs Tandem clusters as real processes on this machine, and injects faults into their processes,
// connections and disks. Generating load and checking the results is left to its callers.
//
// Settle completes a Plan, Start launches its processes, Hold supervises them, and StopProcesses stops them. OpenOwn
// sets up a disposable cluster for a single run. OpenOwn adds a proxy for each connection, a guard process that cleans
// up if bench dies, and a goroutine that executes Steps, each of which injects or heals a fault.
package cluster
