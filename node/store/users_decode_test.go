package store

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"tandem/shard"
)

// The library writes each number and string in its shortest format, so values of every size cover all formats.
func TestDecodeValueReadsWhatTheLibraryWrites(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	number := func() int64 { return int64(rng.Uint64()) >> rng.IntN(64) }
	text := func() string { return strings.Repeat("x", rng.IntN(1<<rng.IntN(18))) }

	for i := range 3000 {
		user := shard.Record{Epoch: uint64(number()), LSN: uint64(number()), Name: text(), Email: text(), Group: number()}
		if i%3 > 0 {
			user.Created, user.Updated = number(), number()
		}
		if i%3 > 1 {
			user.Attributes = text()
		}

		value := encodeValue(nil, &user)
		if got, err := DecodeValue(value); err != nil || got != user {
			t.Fatalf("user %d: got %.80v and error %v, want %.80v", i, got, err, user)
		}
		if _, err := DecodeValue(value[:rng.IntN(len(value))]); !errors.Is(err, ErrValue) {
			t.Fatalf("user %d, cut off: got error %v, want ErrValue", i, err)
		}
	}
}

func TestOnlyAReservationPacksAUUID(t *testing.T) {
	const owner = "26ac75e9-3dfe-43cd-b984-13d39219e49c"

	for name, saved := range map[string]int{owner: 20, strings.ToUpper(owner): 0, owner + "," + owner: 0, "ada": 0,
		strings.ReplaceAll(owner, "-", ""): 0} {
		user := encodeValue(nil, &shard.Record{ID: "ada", Name: name, Group: 3})
		value := encodeValue(nil, &shard.Record{ID: shard.ReservationID("email", "e"), Name: name, Group: 3})

		got, err := DecodeValue(value)
		if err != nil || got != (shard.Record{Name: name, Group: 3}) || len(user)-len(value) != saved {
			t.Errorf("%s: got %+v and error %v from %d bytes; a user has %d", name, got, err, len(value), len(user))
		}
		for n := range value {
			if _, err = DecodeValue(value[:n]); !errors.Is(err, ErrValue) {
				t.Errorf("%s, cut off after %d bytes: got error %v, want ErrValue", name, n, err)
			}
		}
	}
}
