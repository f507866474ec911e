// Package witness does the work of a witness that must not block a replica loop: it reads a suffix for a backup that
// takes over, and limits the space and the age of the node's suffixes.
package witness
