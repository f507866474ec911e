package inspect

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tandem/bench/inspect/frametext"
	"tandem/shard"
	"tandem/wire"
)

// notData matches the parts of a hex dump that are not data: offsets, the text column and white space.
var notData = regexp.MustCompile(`(?m)^[0-9a-f]{8}|\|.*$|\s`)

// goldenFrames returns one frame of each kind of a protocol version, by the kind's name.
func goldenFrames(t testing.TB, version uint64) map[string][]byte {
	t.Helper()
	var files []string // the frames of earlier versions come last, and overwrite those of later ones
	for v := uint64(wire.Most); v >= version; v-- {
		own, _ := filepath.Glob(fmt.Sprintf("../../wire/testdata/golden/v%d/*.hex", v))
		files = append(files, own...)
	}

	frames := map[string][]byte{}
	for _, file := range files {
		dump, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		frame, err := hex.DecodeString(notData.ReplaceAllString(string(dump), ""))
		if err != nil {
			t.Fatalf("decode %s: %v", file, err)
		}
		frames[strings.TrimSuffix(filepath.Base(file)[3:], ".hex")] = frame
	}

	if kinds := len(wire.NewCodec().As(version).Layouts()); len(frames) != kinds {
		t.Fatalf("got %d golden frames, want %d, one per kind", len(frames), kinds)
	}
	return frames
}

// TestEveryKindRoundTripsThroughJSON also checks that every field has a name, and that Show needs no help with the
// protocol version.
func TestEveryKindRoundTripsThroughJSON(t *testing.T) {
	for _, version := range wire.Versions() {
		for kind, frame := range goldenFrames(t, version) {
			line := string(frametext.Show(wire.NewCodec(), frame[wire.HeadSize:]))
			again, err := frametext.Make(wire.NewCodec().As(version), []byte(line), true)
			if err != nil || !bytes.Equal(again, frame) {
				t.Errorf("%s in version %d: the JSON %s encodes to\n%x, %v; want\n%x", kind, version, line, again, err, frame)
			}
			if !strings.HasPrefix(line, `{"kind":"`+kind+`","requestid":`) || strings.Contains(line, "element") {
				t.Errorf("%s: got %s, want the kind and the request id first, and no unnamed elements", kind, line)
			}
		}
	}
}

func TestEncodeFollowsTheProtocolVersion(t *testing.T) {
	const (
		hello = `{"kind":"hello","greeting":{"least":7,"most":7,"role":"client"}}` + "\n"
		get   = `{"kind":"get","shard":3}` + "\n" // the simple client's lacks some fields
	)

	for _, c := range []struct {
		protocol, want uint64
		lines          string
	}{{0, wire.Most, get}, {7, 7, get}, {0, 7, hello + get}} {
		var out bytes.Buffer
		err := encodeLines(encCommand{Raw: true, Protocol: c.protocol}, strings.NewReader(c.lines), &out)

		want := wire.NewCodec().As(c.want).AppendFrame(nil, &wire.Message{Kind: wire.Get, Shard: 3})
		if err != nil || !bytes.HasSuffix(out.Bytes(), want) {
			t.Errorf("%+v: got %x, %v; want it to end in %x", c, out.Bytes(), err, want)
		}
	}

	if err := encodeLines(encCommand{Protocol: wire.Most + 1}, nil, nil); !errors.Is(err, ErrSettings) {
		t.Errorf("an unknown version: got %v, want ErrSettings", err)
	}
}

func TestSessionSelectsTheFieldsThatAWriteNames(t *testing.T) {
	s := session{Layout: shard.Layout{Nodes: 3, Shards: 24}, Codec: wire.NewCodec()}

	for line, want := range map[string]wire.Message{
		`write op=update a name=Ada attributes={"k":null}`: {Fields: shard.HasName | shard.HasAttributes,
			Record: shard.Record{ID: "a", Name: "Ada", Attributes: `{"k":null}`}},
		`write op=replace a created=5`: {Fields: shard.HasCreated, Record: shard.Record{ID: "a", Created: 5}},
		`write op=replace a name=Ada`:  {Record: shard.Record{ID: "a", Name: "Ada"}},
	} {
		frame, output := interpret(s, line, 2)
		if frame == nil {
			t.Fatalf("%s: %s", line, output)
		}

		var got wire.Message
		if err := s.Codec.Decode(&got, frame[wire.HeadSize:]); err != nil || got.Fields != want.Fields ||
			got.Record != want.Record {
			t.Errorf("%s: got fields %d, %+v, %v; want %d, %+v", line, got.Fields, got.Record, err, want.Fields, want.Record)
		}
	}
}

// FuzzFrames verifies that Show accepts any bytes, and that Make accepts its output for a valid frame.
func FuzzFrames(f *testing.F) {
	for _, frame := range goldenFrames(f, wire.Most) {
		f.Add(frame[wire.HeadSize:])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		codec := wire.NewCodec()
		line := frametext.Show(codec, body)
		m := wire.Message{}
		if codec.Decode(&m, body) != nil {
			return
		}
		if _, known := codec.Agree(m.Greeting); !known && (m.Kind == wire.Hello || m.Kind == wire.Welcome) {
			return // only the version range is decoded from a greeting with an unsupported version
		}
		frame, err := frametext.Make(codec, line, true)
		if err != nil && !errors.Is(err, wire.ErrFrame) {
			t.Errorf("Show(%x) = %s, for which Make returns %x, %v", body, line, frame, err)
		}
	})
}
