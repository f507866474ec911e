package shard

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestParseIndexList(t *testing.T) {
	set, unique, err := ParseIndexList("email:unique, group,attributes.näme:unique,email:unique")
	if err != nil || set != IndexBit(GroupIndex) || !slices.Equal(unique, []string{"attributes.näme", "email"}) {
		t.Errorf("got %b, %q, %v; want the group index and two unique fields", set, unique, err)
	}

	for _, field := range []string{"group", "attributes.", "attributes.a.b", "attributes.a b", "attributes.\xff",
		"attributes." + strings.Repeat("k", 129), "email+", "email+each", "attributes.k+per-group+each",
		"email+per-group+per-group", "email+ignorecase",
		"email:unique,email+per-group", strings.Join(strings.Fields("email a b c d e f g h"), ":unique,attributes.")} {
		if _, _, err := ParseIndexList(field + UniqueSuffix); !errors.Is(err, ErrField) {
			t.Errorf("%q: got %v, want ErrField", field, err)
		}
	}
}

func TestReservationID(t *testing.T) {
	// The id is stored, so it must never change: printf 'email\0ada@example.org' | sha256sum
	const ada = "#fe7c62e11086efe85907ae959b7d065c"
	if got := ReservationID("email", "ADA@Example.org"); got != ada || !IsReservationID(got) {
		t.Errorf("got %s, want %s", got, ada)
	}
	if ReservationID("attributes.u", "Ada") == ReservationID("attributes.u", "ada") ||
		ReservationID("email", "É") == ReservationID("email", "é") {
		t.Error("only the ASCII letters of an email may be compared ignoring case")
	}

	key := AppendKey(nil, 7, ada)
	if id, ok := ReservationKeyID(key); !ok || id != ada {
		t.Errorf("the key %x gives %q, want %q", key, id, ada)
	}
	if id, ok := KeyID(key); ok {
		t.Errorf("the key %x passes for the user %q", key, id)
	}
}

func TestSweepDue(t *testing.T) {
	for _, c := range []struct {
		reserved, users uint64
		constraints     int
		idle            int64
		want            bool
	}{
		{1, 1000, 0, 0, true},
		{0, 1000, 0, 2 * sweepMost, false},
		{2100, 1000, 2, 2 * sweepLeast, false},
		{2100, 1000, 1, 2 * sweepLeast, true},
		{2100, 1000, 1, 0, false},
		{1, 1000, 1, 2 * sweepMost, true},
	} {
		if got := SweepDue(c.reserved, c.users, c.constraints, c.idle); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
