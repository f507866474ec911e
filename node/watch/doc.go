// Package watch distributes a node's events to the clients of WATCH. Publishers never block: events that do not fit a
// queue are dropped and counted.
package watch
