// Package walk reads a shard's users in order, from a scan and outside the replica's loop.
//
// [ReadPage] and [ReadFiltered] read the pages of a list, and verify them against the bucket counts. [SearchPage] and
// an [IndexSearch] serve a search. A [Check] verifies a whole shard with its indexes. [RunScrub] periodically compares
// the two replicas of each shard that the node leads, and saves the results. [RunIndexer] builds and removes secondary
// indexes at a limited pace. It only reads: package index decides what to do next, and the replica's loop does all
// writing.
package walk
