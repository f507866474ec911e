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

// handover returns how a write that may not name private attributes could give somebody else an account that has some,
// or "" if it cannot (rule R130). next is the user after the write.
func handover(e *Event, result shard.Result, current, next *shard.Record) string {
	private := forbiddenKeys(e)
	changesOwner := result == shard.Deleted || next.Email != current.Email

	switch {
	case len(private) == 0:
	case changesOwner && attributes.FirstOf(current.Attributes, private) != "":
		return "deleting a user who has private attributes, or changing its email,"
	case setsCreated(&e.Change) && (e.Change.Created != current.Created || result == shard.Created):
		return "setting a creation time, by which a restore recognizes a person,"
	}

	return ""
}
