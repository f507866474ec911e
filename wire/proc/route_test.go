package proc

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// addrs parses IP addresses.
func addrs(texts ...string) []netip.Addr {
	list := []netip.Addr{}
	for _, text := range texts {
		list = append(list, netip.MustParseAddr(text))
	}
	return list
}

// lookedUp returns the route after one more lookup.
func lookedUp(r route, err error, texts ...string) route {
	r = startLookup(r, r.LastLookup.Add(retryInterval))
	return recordLookup(r, r.Started, addrs(texts...), err)
}

// failures fails n dials, and returns the dialed addresses and the resulting route.
func failures(r route, n int) ([]string, route) {
	list := []string{}
	for range n {
		at, known := nextAddr(r)
		if !known {
			return append(list, "none"), r
		}
		list = append(list, at.String())
		r = recordDial(r, at, errors.New("refused"))
	}
	return list, r
}

func TestDialOrder(t *testing.T) {
	away := errors.New("no such host")
	one, two := lookedUp(route{}, nil, "::1", "127.0.0.1"), lookedUp(route{}, nil, "10.0.0.1")
	reached := recordDial(one, addrs("127.0.0.1")[0], nil)
	home := recordDial(two, addrs("10.0.0.1")[0], nil)
	_, down := failures(home, 5)
	moved := lookedUp(home, nil, "10.0.0.2")
	cases := []struct {
		name string
		r    route
		want []string
	}{
		{"nothing is known", lookedUp(route{}, away), []string{"none"}},
		{"several addresses are dialled in turn", one, []string{"::1", "127.0.0.1", "::1", "127.0.0.1"}},
		{"one address twice is one", lookedUp(route{}, nil, "::ffff:10.0.0.1", "10.0.0.1"),
			[]string{"10.0.0.1", "10.0.0.1"}},
		{"where it was reached comes first", reached, []string{"127.0.0.1", "::1", "127.0.0.1"}},
		{"so it does in another order", lookedUp(reached, nil, "::1", "127.0.0.1"),
			[]string{"127.0.0.1", "::1", "127.0.0.1"}},
		{"a name server that is away changes nothing", lookedUp(home, away), []string{"10.0.0.1", "10.0.0.1"}},
		{"nor does an answer without addresses", lookedUp(home, nil), []string{"10.0.0.1", "10.0.0.1"}},
		{"another address comes first, then both in turn", moved,
			[]string{"10.0.0.2", "10.0.0.1", "10.0.0.2", "10.0.0.1"}},
		{"another address is dialled at once", lookedUp(down, nil, "10.0.0.2"),
			[]string{"10.0.0.2", "10.0.0.1", "10.0.0.2"}},
		{"a later one at once, too", lookedUp(lookedUp(down, nil, "10.0.0.2"), nil, "10.0.0.3"),
			[]string{"10.0.0.3", "10.0.0.1", "10.0.0.3"}},
		{"where it is reached anew counts, not where it was", recordDial(moved, addrs("10.0.0.2")[0], nil),
			[]string{"10.0.0.2", "10.0.0.2"}},
	}
	for _, c := range cases {
		if got, _ := failures(c.r, len(c.want)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, expected %v", c.name, got, c.want)
		}
	}
}

// TestNewestLookupWins checks that an older lookup is ignored if it finishes after a newer one.
func TestNewestLookupWins(t *testing.T) {
	r := startLookup(startLookup(route{}, time.Time{}), time.Time{})
	r = recordLookup(r, 2, addrs("10.0.0.2"), nil)
	r = recordLookup(r, 1, addrs("10.0.0.1"), nil)
	if at, _ := nextAddr(r); at.String() != "10.0.0.2" || r.InFlight != 0 {
		t.Errorf("%v is dialled, %d are under way", at, r.InFlight)
	}
}

func TestLookupSchedule(t *testing.T) {
	now := time.Now()
	asked := startLookup(route{}, now)
	well := recordDial(recordLookup(asked, 1, addrs("10.0.0.1"), nil), addrs("10.0.0.1")[0], nil)
	lost := recordDial(well, addrs("10.0.0.1")[0], errors.New("refused"))
	full := route{InFlight: maxLookups, Started: maxLookups}
	cases := []struct {
		name  string
		r     route
		after time.Duration
		want  bool
	}{
		{"at the start", route{}, 0, true},
		{"not twice at once", asked, 0, false},
		{"again while there is no answer", asked, retryInterval, true},
		{"not while all is well", well, retryInterval, false},
		{"now and then when all is well", well, refreshInterval, true},
		{"again when the peer is not reached", lost, retryInterval, true},
		{"not for every dial", lost, retryInterval - 1, false},
		{"not without a bound", full, time.Hour, false},
	}
	for _, c := range cases {
		if got := isLookupDue(c.r, now.Add(c.after)); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
