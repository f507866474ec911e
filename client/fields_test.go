package client

import (
	"encoding/json"
	"fmt"
	"testing"

	"tandem/internal/fieldtest"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

func TestReadsKeepEveryFieldOfAUser(t *testing.T) {
	record := fieldtest.Filled[shard.Record]()
	var sent api.User
	if err := json.Unmarshal(api.AppendUser(nil, &record, api.Include{Meta: true}), &sent); err != nil {
		t.Fatal(err)
	}

	want := fieldtest.Filled[User]()
	want.ETag = fmt.Sprintf(`"%d-%d"`, record.Epoch, record.LSN)
	fieldtest.Check(t, "a user", want, record, "Epoch", "LSN")
	fieldtest.Check(t, "the direct transport", userFromRecord(&record, api.Include{}), want)
	fieldtest.Check(t, "the REST transport", userFromJSON(sent, sent.Meta), want)
}

func TestWritesKeepEveryFieldOfAUser(t *testing.T) {
	user := fieldtest.Filled[User]()
	setByCluster := []string{"ETag", "Created", "Updated"}
	replace := OpReplace(user)

	for name, op := range map[string]Op{
		"a create":  OpCreate(user),
		"an update": OpUpdate(user.ID, fieldtest.Filled[Patch]("AttributeMap", "Increment", "Add", "Remove")),
		"a replace": replace,
	} {
		if op.err != nil {
			t.Fatalf("%s: %v", name, op.err)
		}
		fieldtest.Check(t, name+" for a node", op.record, user, setByCluster...)
		fieldtest.Check(t, name+" for a gateway", lineOf(&op).User, user, setByCluster...)
	}

	if got, want := lineOf(&replace).Created, wire.FormatTime(user.Created.UnixMilli()); got != want {
		t.Errorf("a replace: the field Created is %q, want %q", got, want)
	}
}
