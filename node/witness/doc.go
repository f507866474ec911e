// Package witness does the work of a witness that must not block a replica loop. A witness stores a suffix of a shard's
// log: the writes that an absent backup lacks. This package reads a suffix for a backup that takes over, limits the
// size and age of the node's suffixes, and deletes unused ones.
package witness
