// Package backup writes the change feed to a directory, and verifies such a directory. For a restore it folds the
// stored lines, which means that it replays them to compute the users at a given time.
//
// Each shard's lines are appended to a file (package directory). A commit syncs the files and then replaces the
// manifest (package manifest), which has their lengths and the feed's resume token. Nothing that a manifest describes
// is ever modified, so readers need no lock, and a crash or a full disk only loses bytes that no manifest mentions.
//
// After a gap in the feed (events that the cluster no longer has), the shard is copied again into a new file. The old
// file is kept, so the times before the gap can still be restored.
//
// To remove the values of erased users, a file is rewritten under another name while the feed goes on, and one commit
// then switches to it.
//
// To let old files be pruned, a new copy is taken without a gap: a second feed fills a backup of its own in a
// subdirectory while the first goes on, and one commit then switches to its files and its token.
package backup
