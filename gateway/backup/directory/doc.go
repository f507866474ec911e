// Package directory locks a backup directory for writing, tells it from other directories, and removes what a failed
// run left in it.
package directory
