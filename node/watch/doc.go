// Package watch distributes a node's events to the clients of the text command WATCH. Publishers never block: events
// that do not fit a queue are dropped and counted.
package watch
