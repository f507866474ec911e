// Package chaos implements "bench chaos" and "bench upgrade". Both start a cluster, inject rounds of faults under load,
// and check after each round that no acknowledged write is lost and that the replicas agree.
package chaos
