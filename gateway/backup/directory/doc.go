// Package directory checks that a directory is empty or holds a backup, locks it for writing, and removes what a failed
// run left in it.
package directory
