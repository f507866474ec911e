package config

import (
	"cmp"
	"fmt"
	"time"

	"tandem/internal/proc"
	"tandem/shard/space"
)

// maxRetentionMB limits --event-retention-mb. It exceeds maxMB, because the event log may fill a disk of any size.
const maxRetentionMB = 1 << 30

// ErrLimitWithoutRetention means that a node which keeps no events was given a size limit for them.
var ErrLimitWithoutRetention = fmt.Errorf("%w: --event-retention-mb needs --event-retention, which may be \"forever\"",
	proc.ErrSettings)

// checkRetention validates the retention flags. If --event-retention is omitted, only the data directory can tell
// whether a size limit makes sense.
func checkRetention(c Config) error {
	duration, err := ParseRetention(c.EventRetention)
	if err != nil || c.EventRetentionMB == nil {
		return err
	}
	if c.EventRetention != "" && duration == 0 && *c.EventRetentionMB > 0 {
		return ErrLimitWithoutRetention
	}

	return proc.Within("--event-retention-mb", *c.EventRetentionMB, 0, maxRetentionMB)
}

// ParseRetention returns the value of --event-retention in ns.
func ParseRetention(text string) (int64, error) {
	if text == "forever" {
		return space.Forever, nil
	}

	d, err := time.ParseDuration(cmp.Or(text, "0"))
	if err != nil || (d != 0 && d < time.Second) {
		return 0, fmt.Errorf("%w: --event-retention: expected 0, forever, or a duration of at least 1s, such as 168h "+
			"for a week; found %q", proc.ErrSettings, text)
	}

	return int64(d), nil
}

// FormatRetention is the inverse of ParseRetention.
func FormatRetention(ns int64) string { return formatLimit(ns, "forever") }

// Retention returns which events the node keeps. An omitted flag counts as 0.
func Retention(c Config) space.Retention {
	duration, _ := ParseRetention(c.EventRetention) // Check has rejected an invalid value

	r := space.Retention{For: duration}
	if c.EventRetentionMB != nil {
		r.MaxBytes = *c.EventRetentionMB << 20
	}
	return r
}

// WithRetention returns the settings with r's values for the retention flags that were omitted.
func WithRetention(c Config, r space.Retention) Config {
	c.EventRetention = cmp.Or(c.EventRetention, FormatRetention(r.For))
	c.EventRetentionMB = cmp.Or(c.EventRetentionMB, new(r.MaxBytes>>20))

	return c
}
