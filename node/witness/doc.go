// Package witness does those parts of a witness's work that are too slow for a replica loop. A witness stores a suffix
// of a shard's log: the writes that an absent backup lacks. This package reads a suffix for a backup that takes over
// or a leader that repairs it, limits the size and age of the node's suffixes, and deletes unused ones.
package witness
