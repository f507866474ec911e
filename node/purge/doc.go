// Package purge removes deleted users from a node's files.
//
// [Run] erases them from all files, on a schedule or on request. [RunReclaim] compacts a replica sooner if its deleted
// users cost too much space or scan time.
package purge
