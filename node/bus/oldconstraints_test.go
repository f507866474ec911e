package bus

import (
	"testing"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

func TestOlderGatewayNeverLooksUpAnElement(t *testing.T) {
	all := &shard.Constraints{List: []shard.Constraint{{Field: "attributes.logins+each", State: shard.Verified}}}
	searchFor := func(key string, op search.Op) *wire.Message {
		return &wire.Message{Kind: wire.Search, Query: &wire.Query{Attributes: []search.Attribute{{Key: key}}},
			Selection: &wire.Selection{Terms: []search.Term{{Field: search.Path("", key), Op: op, Value: `"x"`, Then: 1}}}}
	}

	for version := uint64(capability.Unique); version <= wire.Most; version++ {
		isOld := version < capability.UniqueElements
		if got := ConstraintsFor(all, version)[0]; (got.State == shard.Checking) != isOld {
			t.Errorf("version %d is told of %+v", version, got)
		}
		if got := RefuseOldLookup(all, version, searchFor("logins", search.Equal)); (got != nil) != isOld {
			t.Errorf("version %d: got the refusal %+v", version, got)
		}
		if RefuseOldLookup(all, version, searchFor("plan", search.Equal)) != nil {
			t.Errorf("version %d cannot search for another attribute", version)
		}
	}
	if RefuseOldLookup(all, capability.ConstraintOptions, searchFor("logins", search.Has)) != nil {
		t.Error("a scan that looks at the elements is refused")
	}
}
