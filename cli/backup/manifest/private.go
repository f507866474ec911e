package manifest

import (
	"maps"
	"slices"
	"time"
)

// RecordPrivate returns a manifest in which some attributes are private. If at is not zero, the list was complete at
// that time, so all others have become public.
func RecordPrivate(m Manifest, keys []string, at time.Time) Manifest {
	if len(m.Private)+len(keys) == 0 {
		return m
	}

	next := map[string]time.Time{}
	maps.Copy(next, m.Private)
	for key, until := range next {
		if until.IsZero() {
			next[key] = at
		}
	}
	for _, key := range keys {
		next[key] = time.Time{}
	}
	m.Private = next

	return m
}

// PrivateAt returns the attributes that were private at a time or later, since a secret was one before it was marked.
// The zero time stands for the latest state.
func PrivateAt(m Manifest, at time.Time) (keys []string) {
	for key, until := range m.Private {
		if until.IsZero() || (!at.IsZero() && at.Before(until)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)

	return keys
}
