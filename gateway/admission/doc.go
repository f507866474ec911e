// Package admission decides when a request may start, and rejects those that cannot meet their deadline.
//
// # Handling overload
//
// A request that accesses users passes two queues. The first is the [Intake], where a new request waits until replies
// from nodes, dials, health checks and admitted requests have had the CPU. The second is the [Gate], where the request
// waits until package shard/admit either starts or rejects it. The request's deadline is counted from when its last
// byte reached the machine ([ArrivalTime]), so both waits and the time in the socket buffer count against it.
package admission
