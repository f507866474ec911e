package wire

import (
	"testing"

	"tandem/internal/fieldtest"
	"tandem/shard"
)

// Each field with users is checked in every kind of frame that has it.
func TestFramesKeepEveryFieldOfAUser(t *testing.T) {
	user, entry := fieldtest.Filled[shard.Record](), fieldtest.Filled[shard.Entry]()
	fieldtest.Check(t, "an entry", entry, user)

	codec := NewCodec()
	for kind, layout := range codec.Layouts() {
		sent := Message{Kind: Kind(kind), Record: user, Records: []shard.Record{user}, Entries: []shard.Entry{entry}}
		for _, shape := range layout.Fields {
			if shape.Name != "record" && shape.Name != "records" && shape.Name != "entries" {
				continue
			}

			var got Message
			if err := codec.Decode(&got, codec.AppendFrame(nil, &sent)[HeadSize:]); err != nil {
				t.Fatalf("%s: %v", layout.Name, err)
			}

			switch {
			case shape.Name == "record":
				fieldtest.Check(t, layout.Name, got.Record, user)
			case shape.Name == "records":
				fieldtest.Check(t, layout.Name, got.Records[0], user)
			case sent.Kind == Events, sent.Kind == SnapEvents: // events update no index, and answer no retry
				fieldtest.Check(t, layout.Name, got.Entries[0], entry, "Before", "Replaced", "Edits")
			default:
				fieldtest.Check(t, layout.Name, got.Entries[0], entry)
			}
		}
	}
}
