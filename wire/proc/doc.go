// Package proc provides the operating system services that nodes and gateways share: non-blocking logging, background
// DNS resolution, the boot-time clock, runtime tuning, configuration files, and exiting or restarting the process.
//
// Anything that can block outside the process, such as a log reader or a name server, is waited for in a separate
// goroutine, so that it never stalls an event loop.
package proc
