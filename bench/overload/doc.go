// Package overload implements "bench overload". It measures goodput (successful requests per second) against the number
// of connections, then latency and recovery under an open-loop load of twice the peak goodput. Its load generator is
// package httpload.
package overload
