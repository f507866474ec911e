package frametext

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"

	"tandem/wire"
)

func TestFramesAsJSON(t *testing.T) {
	for line, want := range map[string]string{
		`{"kind":"get","requestid":2,"shard":3,"id":"13AE742"}`: "ce0000000f97050203a731334145373432000000",
		`{"kind":3,"requestid":2}`:                              "ce00000003920302",
		`{"kind":"ping","requestid":2,"time":"x","took":"y"}`:   "ce00000003920302",
	} {
		frame, err := Make(wire.NewCodec(), []byte(line), true)
		if err != nil || hex.EncodeToString(frame) != want {
			t.Errorf("%s: got %x, %v; want %s", line, frame, err, want)
		}
	}
}

// TestListOfNodes encodes and shows frames that list nodes. A greeting must have that list only in the protocol
// versions that define it.
func TestListOfNodes(t *testing.T) {
	const slots = `"revision":2,"slots":[{"name":"db-3","address":"h:1","status":"joining"}]`

	for line, want := range map[string]string{
		`{"kind":"hello","greeting":{"least":11,"most":11}}`:               `"nonce":0,"revision":0,"slots":[],"recovered":0}}`,
		`{"kind":"hello","greeting":{"least":11,"most":11,` + slots + `}}`: slots + `,"recovered":0}}`,
		`{"kind":"cluster",` + slots + `,"ring":[0],"learners":[{"shard":5}]}`: slots +
			`,"ring":[0],"targets":[],"learners":[{"shard":5,"node":0}]}`,
	} {
		frame, err := Make(wire.NewCodec(), []byte(line), true)
		if err != nil {
			t.Errorf("%s: %v", line, err)
		} else if got := string(Show(wire.NewCodec(), frame[wire.HeadSize:])); !strings.HasSuffix(got, want) {
			t.Errorf("%s is shown as %s, want it to end in %s", line, got, want)
		}
	}
}

func TestInvalidLines(t *testing.T) {
	for line, want := range map[string]string{
		`x`:                                    "expected a JSON object",
		`{"kind":"gett"}`:                      "leasepong",
		`{"kind":"get","shrad":3}`:             `unknown field "shrad"; expected kind requestid shard id`,
		`{"kind":"get","shard":-3}`:            "shard: expected a non-negative integer, found -3",
		`{"kind":"get","shard":"3"}`:           "shard: expected",
		`{"kind":"get","id":"a","id":"b"}`:     `duplicate object member name "id"`,
		`{"kind":"get","id":3}`:                "id: expected a string",
		`{"kind":"write","request":"xy"}`:      "request: expected bytes in hexadecimal",
		`{"kind":"write","request":"00"}`:      "expected 16 bytes, found 1",
		`{"kind":"write","op":"destroy"}`:      "one of create update delete",
		`{"kind":"write","record":[]}`:         "record: expected an object",
		`{"kind":"leasepong","claims":[7]}`:    "claims[0]: expected an object",
		`{"kind":"leasepong","claims":7}`:      "claims: expected an array",
		`{"kind":"raft","data":"00","crc":-1}`: "crc: expected",
		`{"kind":"raft","data":"00","crc":1}`:  "bad checksum",

		`{"kind":"cluster","slots":[{"status":"gone"}]}`: "one of empty joining active leaving",
		`{"kind":"get","greeting":{}}`:                   `unknown field "greeting"`,
	} {
		_, err := Make(wire.NewCodec(), []byte(line), true)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want it to contain %q", line, err, want)
		}
	}
	if frame, err := Make(wire.NewCodec(), []byte(`{"kind":"raft","data":"00","crc":1}`), false); err != nil || frame == nil {
		t.Errorf("wrong checksum without check: got error %v, want a frame", err)
	}
}

func TestRequestWithAFieldGivenTwiceIsRefused(t *testing.T) {
	for _, line := range []string{
		`write op=update id=13AE742 name=Ada King`,
		`write op=update King id=13AE742`,
		`write op=update op=delete 13AE742`,
		`write op=update id=13AE742 record={"id":"King"}`,
		`write op=update record={"id":"King"} id=13AE742`,
		`get 13AE742 King`,
		`get kind=write`,
		`{"kind":"write","record":{"id":"13AE742","id":"King"}}`,
	} {
		if request, err := ParseRequest(wire.NewCodec().Layouts(), line); !errors.Is(err, ErrLine) {
			t.Errorf("%s: got %v, %v; want ErrLine", line, request, err)
		}
	}
}

func TestShorthandDropsNoPartOfAValue(t *testing.T) {
	request, err := ParseRequest(wire.NewCodec().Layouts(), "list limit=1,000")
	if err != nil {
		t.Fatal(err)
	}
	if got := request["limit"]; got != "1,000" {
		t.Errorf("got the limit %v, want the whole text, which Make refuses", got)
	}
}

func TestNoteKeysDoNotCollideWithFields(t *testing.T) {
	for _, row := range wire.NewCodec().Layouts() {
		for _, s := range row.Fields {
			if slices.Contains(append([]string{KeyKind, KeyID, KeyCRC}, noteKeys...), s.Name) {
				t.Errorf("%s has a field %s, which collides with a reserved JSON key", row.Name, s.Name)
			}
		}
	}
}
