// Package host provides what a process needs from its machine in order to talk to nodes: the clock, background DNS
// resolution, and polling, waiting for or yielding to other goroutines.
//
// Applications link it through the client, so it changes no setting of the process and imports no command-line code.
// What only our own programs need is in package proc.
package host
