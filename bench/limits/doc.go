// Package limits validates settings before a run starts: against fixed ranges, and against the open files, memory
// and disk space of this machine.
package limits
