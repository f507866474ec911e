package api

import (
	"encoding/json/v2"
	"reflect"
	"testing"

	"tandem/internal/fieldtest"
	"tandem/shard"
	"tandem/wire"
)

// inMeta has the fields of a record that JSON has in a Meta.
var inMeta = []string{"Epoch", "LSN", "Created", "Updated"}

// checkEveryField fails the test unless a user and its meta have all fields of a record.
func checkEveryField(t *testing.T, step string, user User, meta Meta, want shard.Record) {
	t.Helper()
	tag := AppendTag(nil, EntityTag{Position: shard.Position{Epoch: want.Epoch, LSN: want.LSN}})

	fieldtest.Check(t, step, user, want, inMeta...)
	fieldtest.Check(t, step, meta,
		Meta{ETag: string(tag), Created: wire.FormatTime(want.Created), Updated: wire.FormatTime(want.Updated)})
}

func TestJSONKeepsEveryFieldOfAUser(t *testing.T) {
	record := fieldtest.Filled[shard.Record]()
	body := AppendUser(nil, &record, Include{Meta: true})

	var user User
	if err := json.Unmarshal(body, &user); err != nil {
		t.Fatal(err)
	}
	checkEveryField(t, "AppendUser", user, user.Meta, record)
	fieldtest.Check(t, "RecordOf", *RecordOf(&user), record, inMeta...)

	decoded, _, bad, err := DecodeUser(&UserDecoder{}, body, 0)
	if err != nil || bad != nil {
		t.Fatal(err, bad)
	}
	fieldtest.Check(t, "DecodeUser", decoded, record, inMeta...)
}

func TestFeedKeepsEveryFieldOfAUser(t *testing.T) {
	record := fieldtest.Filled[shard.Record]()

	for _, op := range []string{OpCopy, OpCreate, OpUpdate} {
		text := AppendFeedUser(nil, op, 0, &record, 1, Include{})
		scanned, ok := scanUserLine(text)
		if !ok {
			t.Fatalf("the fast path rejects %s", text)
		}
		checkEveryField(t, "a scanned "+op, scanned.User, scanned.Meta, record)

		decoded, err := DecodeFeedLine(append([]byte(" "), text...)) // the space rules out the fast path
		if err != nil {
			t.Fatal(err)
		}
		checkEveryField(t, "a decoded "+op, decoded.User, decoded.Meta, record)
	}
}

func TestSameUserComparesEveryField(t *testing.T) {
	user := fieldtest.Filled[User]()

	for field := range reflect.TypeFor[User]().Fields() {
		other := user
		reflect.ValueOf(&other).Elem().FieldByName(field.Name).SetZero()
		if field.Name != "Meta" && SameUser(&user, &other) {
			t.Errorf("SameUser ignores the field %s", field.Name)
		}
	}
}
