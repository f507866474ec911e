package shard

import "testing"

func TestReservationID(t *testing.T) {
	// The id is stored, so it must never change: printf 'email\0ada@example.org' | sha256sum
	const ada = "#fe7c62e11086efe85907ae959b7d065c"
	if got := ReservationID("email", "ADA@Example.org"); got != ada {
		t.Errorf("got %s, want %s", got, ada)
	}
	if !IsReservationID(ada) {
		t.Errorf("IsReservationID rejects %s", ada)
	}
	if ReservationID("attributes.u", "Ada") == ReservationID("attributes.u", "ada") {
		t.Error("an attribute is compared ignoring case")
	}
	if ReservationID("email", "É") == ReservationID("email", "é") {
		t.Error("a letter beyond ASCII is compared ignoring case")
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
	const users = 1000
	for _, c := range []struct {
		name            string
		reserved, bytes uint64
		constraints     int
		idle            int64
		want            bool
	}{
		{name: "no constraint is left", reserved: 1, want: true},
		{name: "nothing to sweep", idle: 2 * maxSweepInterval},
		{name: "about as many as needed", reserved: 2100, constraints: 2, idle: 2 * minSweepInterval},
		{name: "too many", reserved: 2100, constraints: 1, idle: 2 * minSweepInterval, want: true},
		{name: "too many among small users", reserved: 1500, bytes: users * 150, constraints: 1, idle: 2 * minSweepInterval, want: true},
		{name: "as many among large users", reserved: 1500, bytes: users * 800, constraints: 1, idle: 2 * minSweepInterval},
		{name: "far too many among them", reserved: 2500, bytes: users * 800, constraints: 1, idle: 2 * minSweepInterval, want: true},
		{name: "too many, but just swept", reserved: 2100, constraints: 1},
		{name: "few, but long unswept", reserved: 1, constraints: 1, idle: 2 * maxSweepInterval, want: true},
	} {
		if got := SweepDue(c.reserved, users, c.bytes, c.constraints, c.idle); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
