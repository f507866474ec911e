// Package backup writes the change feed to a directory, verifies such a directory, and folds it back into users.
//
// Each shard's lines are appended to a file (package shardfile). A commit syncs the files and then replaces the
// manifest (package manifest), which has their lengths and the feed's token. Nothing that a manifest describes is ever
// modified, so readers need no lock, and a crash or a full disk only loses bytes that no manifest mentions.
//
// After a gap in the feed, a shard's new copy goes to a new file. The old one stays, and with it the earlier states.
package backup
