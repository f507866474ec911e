// Package shardfile appends lines to the file of a shard's backup, and reads them back. A file is a sequence of
// Zstandard frames, so zstdcat prints its lines. Only the length that the manifest records counts.
package shardfile
