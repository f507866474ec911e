// Package offline implements "node discard", "node migrate" and "node recover", which work on the data directories of
// stopped nodes. Packages migrate and restore do the work of the last two.
package offline
