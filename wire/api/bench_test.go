package api

import (
	"testing"

	"tandem/shard"
)

func BenchmarkDecodeUser(b *testing.B) {
	in := &UserDecoder{}
	body := []byte(`{"id":"0198c0de-7a11-7000-8000-0123456789ab","name":"Ada Lovelace","email":"ada.lovelace@example.org","group":7}`)
	b.SetBytes(int64(len(body)))
	b.ReportAllocs()
	for b.Loop() {
		if _, _, bad, err := DecodeUser(in, body, needed); err != nil || bad != nil {
			b.Fatal(bad, err)
		}
	}
}

func BenchmarkEncodeUser(b *testing.B) {
	user := &shard.Record{ID: "0198c0de-7a11-7000-8000-0123456789ab", Name: "Ada Lovelace",
		Email: "ada.lovelace@example.org", Group: 7}
	buffer := AppendUser(nil, user, Include{})
	b.SetBytes(int64(len(buffer)))
	b.ReportAllocs()
	for b.Loop() {
		buffer = AppendUser(buffer[:0], user, Include{})
	}
}
