package shard

import (
	"errors"
	"strings"
	"testing"
)

func TestKeysRoundTrip(t *testing.T) {
	const bucket = 7
	for id, size := range map[string]int{
		"13AE742":                              10,
		"0b3c1a52-8a4e-4c5e-9d6f-0123456789ab": 19, // canonical: 16 bytes
		"0B3C1A52-8A4E-4C5E-9D6F-0123456789AB": 39, // another id, as text
		"a":                                    4,
		strings.Repeat("~", MaxID):             3 + MaxID,
	} {
		key := AppendKey([]byte("x"), bucket, id)[1:]
		if len(key) != size {
			t.Errorf("id %s: got a key of %d bytes, want %d", id, len(key), size)
		}
		if key[1] != bucket {
			t.Errorf("id %s: got the bucket %d, want %d", id, key[1], bucket)
		}
		if got, ok := KeyID(key); !ok || got != id {
			t.Errorf("key %q: got the id %q, %t; want %q", key, got, ok, id)
		}
	}

	for _, key := range []string{"", "u", "mp", "u\x01\x03abc", "u\x01\x01short"} {
		if id, ok := KeyID([]byte(key)); ok {
			t.Errorf("invalid key %q: got id %q, want none", key, id)
		}
	}
}

func TestCheckID(t *testing.T) {
	for id, want := range map[string]string{
		"":                       "1 to 128 characters, found 0",
		strings.Repeat("a", 129): "found 129",
		"count":                  "path of the user count",
		"changes":                "reserved for the path of the change feed",
		".":                      "cannot be a segment of a URL path",
		"..":                     "cannot be a segment of a URL path",
		"a/b":                    `'/' at offset 1`,
		"é":                      "at offset 0",
		"a b":                    `' ' at offset 1`,
		"a@b":                    "the query parameter email",
	} {
		err := CheckID(id)
		if !errors.Is(err, ErrID) {
			t.Errorf("%.20q: got %v, want ErrID", id, err)
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %q, want it to contain %q", id, err, want)
		}
	}

	for _, id := range []string{"13AE742", "Count", "a.b_c~d-e", "...", ".a", "Changes", strings.Repeat("9", 128)} {
		if err := CheckID(id); err != nil {
			t.Errorf("%.20q: got %v, want no error", id, err)
		}
	}
}
