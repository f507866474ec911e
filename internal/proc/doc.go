// Package proc provides the operating system services that nodes and gateways share: non-blocking logging, runtime
// tuning, configuration files, and exiting or restarting the process. The clock and DNS are in package host.
//
// Anything that can block outside the process, such as a log reader, is waited for in a separate goroutine, so that it
// never stalls an event loop.
package proc
