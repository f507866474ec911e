// Package offline implements "node discard", "node migrate" and "node recover", which work on the data directories of
// stopped nodes. Package migrate does the work of "node migrate", and package restore that of "node recover".
package offline
