// Package overload implements "bench overload": goodput against the number of connections, then latency and recovery
// under an open loop at twice the peak. Its load generator is package httpload.
package overload
