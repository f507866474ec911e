package replica

import (
	"tandem/shard"
	"tandem/shard/attributes"
)

// forbiddenKeys returns the attributes that a write may not name (rule R88).
func forbiddenKeys(e *Event) []string {
	if e.Cluster == nil || e.Change.Fields&shard.NoPrivate == 0 {
		return nil
	}

	return e.Cluster.Private
}

// privateKeysToKeep returns the attributes that a write keeps although it sets or removes all of them (rule R88).
func privateKeysToKeep(e *Event) []string {
	setsAll := e.Change.Op == shard.Replace || e.Change.Attributes == attributes.RemoveAll
	if e.Cluster == nil || !setsAll || e.Change.Fields&shard.ErasesPrivate != 0 {
		return nil
	}

	return e.Cluster.Private
}

// handsOver reports whether a write that may not name private attributes would give somebody else the id of a user who
// has some (rule R130). next is the user after the write.
func handsOver(e *Event, result shard.Result, current, next *shard.Record) bool {
	changesOwner := result == shard.Deleted || next.Email != current.Email

	return changesOwner && attributes.FirstOf(current.Attributes, forbiddenKeys(e)) != ""
}
