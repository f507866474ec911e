// Package startup takes a node from its settings to the state that its loops start from.
//
// [Open] opens the data directory, replays the WAL and finds out what is corrupt. [Load] bootstraps or joins the
// cluster if the store is new, and loads the views and the replicas. [ReplaceUnusableStore] and [RetryAfterFailure]
// handle the failures that a restart can fix.
//
// Released versions of the bench tool search a node's log for "is damaged", "was damaged" and "store cannot be …", so
// the messages about corruption keep those phrases.
package startup
