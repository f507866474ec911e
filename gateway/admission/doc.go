// Package admission decides when a request may start, and rejects those that cannot meet their deadline.
//
// # Handling overload
//
// A request for users passes two queues. At the intake (intake.go) it waits until replies from nodes, dials, health
// checks and admitted requests have had the CPU. At the gate (gate.go) it waits for a slot in its lane; package
// shard/admit decides whether it starts or is rejected. Its deadline runs from when its last byte reached the machine
// (arrival.go), so both waits and the time in the socket count.
package admission
