package manifest

import "time"

// DateSlack is how far a time from the cluster may lie outside the period in which it was asked for, before a clock
// counts as wrong. It allows for slow writes and responses.
const DateSlack = 10 * time.Second

// mergeWithin limits the number of Misdated records that a clock at the edge of DateSlack causes.
const mergeWithin = time.Minute

// Misdated is a run of a file's lines whose dates contradict the period in which the feed delivered them.
type Misdated struct {
	First int64     `json:"first"` // counted from 1
	Last  int64     `json:"last"`
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// CheckDate compares the date of a shard's last line with the checkpoints around it, and records a contradiction. next
// is the time of the one after it. It modifies the slices of m, so only the result may be used afterwards.
func CheckDate(m Manifest, shard int, date, next time.Time) Manifest {
	if !m.Open { // the line belongs to a copy, which is restored whole
		return m
	}

	previous := m.Ranges[len(m.Ranges)-1].Until
	if next.Before(previous) {
		previous = next
	}
	if previous.Sub(date) <= DateSlack && date.Sub(next) <= DateSlack {
		return m
	}

	f := &m.Current[shard]
	if n := len(f.Misdated); n > 0 {
		if run := &f.Misdated[n-1]; run.Last == f.Lines-1 || previous.Sub(run.Until) < mergeWithin {
			run.Last, run.Until = f.Lines, next
			return m
		}
	}
	f.Misdated = append(f.Misdated, Misdated{First: f.Lines, Last: f.Lines, From: previous, Until: next})

	return m
}
