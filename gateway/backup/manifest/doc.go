// Package manifest reads and atomically replaces the file that describes a backup, and decides which of its lines make
// up the state at a given time.
package manifest
