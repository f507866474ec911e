// Package purge removes deleted users from a node's files.
//
// [Run] erases them from all files, on a schedule or on request. [RunReclaim] compacts a replica sooner if its deleted
// or overwritten users cost too much space or scan time. [RunAges] counts how old the things are that expire.
// [RunQuestions] asks whether the cluster can do without the copies that the node has set aside.
package purge
