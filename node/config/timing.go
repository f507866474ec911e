package config

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"tandem/internal/proc"
	"tandem/shard/lease"
	"tandem/shard/space"
)

// LeaseTiming returns the configured timing of lease sessions.
func LeaseTiming(c Config) lease.Timing {
	aloneAfter, _ := parseAloneAfter(c.AloneAfter) // Check has rejected an invalid value

	t := lease.DefaultTiming()
	t.Lease = int64(c.Lease)
	t.Grace = int64(c.Grace)
	t.Silent = int64(c.PeerTimeout)
	// Wait for a witness for at least twice --peer-timeout: detecting an unresponsive witness takes one timeout, and
	// the view change that follows needs time too.
	if aloneAfter > 0 {
		t.AloneAfter = max(aloneAfter, 2*t.Silent)
	}
	return t
}

// minAloneAfter is the shortest --alone-after. With less, a single lost ping would make a leader give up its witness.
const minAloneAfter = 200 * time.Millisecond

// parseAloneAfter returns the value of --alone-after in ns.
func parseAloneAfter(text string) (int64, error) {
	if text == "never" || text == "" { // an empty environment variable means the default
		return math.MaxInt64, nil
	}

	d, err := time.ParseDuration(text)
	if err != nil || (d != 0 && d < minAloneAfter) {
		return 0, fmt.Errorf("%w: --alone-after: expected 0, never, or a duration of at least %v, found %q",
			proc.ErrSettings, minAloneAfter, text)
	}

	return int64(d), nil
}

// minHealAfter is the shortest --heal-after. A node looks once a second, and one look must not be enough.
const minHealAfter = 2 * time.Second

// parseHealAfter returns the value of --heal-after in ns.
func parseHealAfter(text string) (int64, error) {
	if text == "never" {
		return space.Forever, nil
	}

	d, err := time.ParseDuration(cmp.Or(text, "30m"))
	if err != nil || d < minHealAfter {
		return 0, fmt.Errorf("%w: --heal-after: expected never, or a duration of at least %v, found %q",
			proc.ErrSettings, minHealAfter, text)
	}

	return int64(d), nil
}

// HealAfter returns the value of --heal-after in ns.
func HealAfter(c Config) int64 {
	after, _ := parseHealAfter(c.HealAfter) // Check has rejected an invalid value
	return after
}

// formatLimit formats a duration in ns as one would type it: "24h" instead of "24h0m0s". unlimited is the flag's word
// for math.MaxInt64.
func formatLimit(ns int64, unlimited string) string {
	switch ns {
	case 0:
		return "0"
	case math.MaxInt64:
		return unlimited
	}

	text := strings.Replace(time.Duration(ns).String(), "m0s", "m", 1)
	return strings.Replace(text, "h0m", "h", 1)
}
