package wire

import (
	"runtime"
	"testing"

	"tandem/shard"
)

// hot returns the most frequent kinds of frame, with a user of typical size.
func hot() map[string]*Message {
	r := shard.Record{ID: "0198c0de-7a11-7000-8000-0123456789ab", Name: "Ada Lovelace", Email: "ada.lovelace@example.org",
		Group: 7, Epoch: 3, LSN: 123456, Created: 1780000000000, Updated: 1790000000000}
	batch := &Message{Kind: Append, Shard: 5, Epoch: 3, LSN: 123441, Applied: 123440}
	for i := range uint64(16) {
		batch.Entries = append(batch.Entries, shard.Entry{Request: shard.RequestID{byte(i)}, Result: shard.Updated, ID: r.ID,
			Name: r.Name, Email: r.Email, Group: r.Group, Epoch: 3, LSN: 123441 + i, Wall: 1790000000000,
			Created: r.Created, Updated: r.Updated})
	}
	return map[string]*Message{
		"get": {Kind: Get, ID: 70000, Shard: 5, Record: shard.Record{ID: r.ID}},
		"write": {Kind: Write, ID: 70000, Shard: 5, Deadline: 1 << 50, Request: shard.RequestID{1}, Op: shard.Update,
			Fields: shard.HasName, Record: r},
		"outcome":   {Kind: Outcome, ID: 70000, Result: shard.Found, Touched: 1, Record: r},
		"append-16": batch,
	}
}

func BenchmarkAppendFrame(b *testing.B) {
	for name, m := range hot() {
		b.Run(name, func(b *testing.B) {
			codec := NewCodec().WithBuffers()
			buffer := codec.AppendFrame(nil, m)
			b.SetBytes(int64(len(buffer)))
			b.ReportAllocs()
			for b.Loop() {
				buffer = codec.AppendFrame(buffer[:0], m)
			}
		})
	}
}

func BenchmarkDecode(b *testing.B) {
	for name, m := range hot() {
		b.Run(name, func(b *testing.B) {
			codec := NewCodec().WithBuffers()
			body := codec.AppendFrame(nil, m)[HeadSize:]
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				got := &Message{}
				if err := codec.Decode(got, body); err != nil {
					b.Fatal(err)
				}
				runtime.KeepAlive(got)
			}
		})
	}
}

func BenchmarkCheck(b *testing.B) {
	for name, m := range hot() {
		b.Run(name, func(b *testing.B) {
			body := NewCodec().AppendFrame(nil, m)[HeadSize:]
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				if err := Check(body); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
