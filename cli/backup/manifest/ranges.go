package manifest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/shard"
)

// ErrNoRange means that a backup has nothing to restore yet.
var ErrNoRange = errors.New("the first copy is not complete, so nothing can be restored; run the backup again")

// FormatTime returns a time in UTC, to the millisecond, in a form that "restore --at" accepts.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// String returns the range as "FROM to UNTIL", or as a single time if the two are equal.
func (r Range) String() string {
	if r.From.Equal(r.Until) {
		return FormatTime(r.From)
	}

	return FormatTime(r.From) + " to " + FormatTime(r.Until)
}

// Periods joins the ranges that adjoin, as they do where a new copy was taken without a gap. The results have no Spans.
func Periods(ranges []Range) (periods []Range) {
	for _, r := range ranges {
		if n := len(periods); n > 0 && periods[n-1].Until.Equal(r.From) {
			periods[n-1].Until = r.Until
		} else {
			periods = append(periods, Range{From: r.From, Until: r.Until})
		}
	}

	return periods
}

// RangeAt returns the range that contains a time, or the last range for the zero time. Its error lists the times that
// can be restored.
func RangeAt(m Manifest, at time.Time) (Range, error) {
	if len(m.Ranges) == 0 {
		return Range{}, ErrNoRange
	}

	for _, r := range slices.Backward(m.Ranges) {
		if at.IsZero() || !at.Before(r.From) && !at.After(r.Until) {
			return r, nil
		}
	}

	text := ""
	var earlier time.Time
	for _, r := range Periods(m.Ranges) {
		text += "\n  " + r.String()
		if r.Until.Before(at) && r.Until.After(earlier) {
			earlier = r.Until
		}
	}
	if !earlier.IsZero() {
		text += "\nthe nearest earlier time is --at " + FormatTime(earlier)
	}
	if at.After(m.Ranges[len(m.Ranges)-1].Until) {
		text += "\nto cover later times, wait for the next commit of \"backup --follow\", or run the backup again " +
			"while the cluster still retains its events"
	}

	return Range{}, fmt.Errorf("the backup does not cover %s; these times can be restored:%s", FormatTime(at), text)
}

// NeedsCopy reports whether a current file has values that were replaced, or may have been, and dates from before the
// cutoff. Only a new copy lets Prune drop those values.
func NeedsCopy(m Manifest, cutoff time.Time) bool {
	return m.Open && slices.ContainsFunc(m.Current, func(f File) bool {
		return !f.Changed.IsZero() && f.Changed.Before(cutoff) || slices.ContainsFunc(m.Ranges, func(r Range) bool {
			span := r.Spans[f.Shard]
			return r.From.Before(cutoff) && span.Copy == f.Copy && span.First < f.Lines
		})
	})
}

// Continue returns a manifest in which the current files of next, another backup of the cluster, follow those of m
// without a gap. Both must have caught up. next must have had the lines up to Last in the spans of start before m last
// caught up, and must itself have caught up again since. Continue modifies the slices of m, so only the result may be
// used afterwards.
func Continue(m, next Manifest, start []Span) Manifest {
	seam := m.Ranges[len(m.Ranges)-1].Until
	spans := make([]Span, len(m.Current))
	m.Earlier = append(m.Earlier, m.Current...)

	// Each feed may have seen erasures that the other has not, and a hash does not tell its shard.
	for hash, at := range next.Erased {
		if !Covers(m.Erased, hash, shard.Position(at)) {
			m.Erased, _ = Erase(m.Erased, hash, shard.Position(at))
			for i := range m.Earlier {
				m.Earlier[i].Scrubbed, m.Earlier[i].Tried = false, false
			}
		}
	}

	for s, f := range next.Current {
		f.Copy = m.Current[s].Copy + 1
		f.Scrubbed, f.Tried = len(m.Erased) == 0, false
		if !f.Changed.IsZero() { // or a copy that takes longer than the time to keep would be due again at once
			f.Changed = seam
		}
		m.Current[s] = f
		spans[s] = Span{Copy: f.Copy, First: start[s].Last}
	}

	if next.Attributes == SomeAttributes {
		m.Attributes = SomeAttributes
	}
	private := PrivateAt(next, seam)
	m = RecordPrivate(EndPublic(m, private, seam), private, time.Time{})
	m.Token = next.Token
	m.Ranges = append(m.Ranges, Range{From: seam, Until: seam, Spans: spans})

	return CatchUp(m, next.Ranges[len(next.Ranges)-1].Until)
}

// Prune drops the ranges that end before the cutoff, except the last range, and what only they need. It modifies the
// slices of m, so only the result may be used afterwards.
func Prune(m Manifest, cutoff time.Time) Manifest {
	for len(m.Ranges) > 1 && m.Ranges[0].Until.Before(cutoff) {
		oldest, following := m.Ranges[0], m.Ranges[1]
		m.Ranges = m.Ranges[1:]

		// The ranges that use a file are consecutive.
		m.Earlier = slices.DeleteFunc(m.Earlier, func(f File) bool {
			return f.Copy == oldest.Spans[f.Shard].Copy && f.Copy != following.Spans[f.Shard].Copy
		})
		for len(m.Indexes) > 1 && !m.Indexes[1].From.After(following.From) {
			m.Indexes = m.Indexes[1:]
		}
	}

	return m
}
