// Package shutdown tells a command to stop early, after a signal or when its output is closed, so that it can still
// stop its cluster and write its report.
package shutdown
