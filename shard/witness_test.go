package shard

import (
	"slices"
	"testing"
)

func TestFitSuffix(t *testing.T) {
	// The suffix follows LSN 5 of epoch 1. LSNs 6 and 7 are of epoch 1, and 8 to 10 of epoch 3. Epoch 4 wrote nothing.
	first, third := Position{Epoch: 1, LSN: 1}, Position{Epoch: 3, LSN: 8}
	suffix := Suffix{Named: 2, Marker: 4, Base: 5, End: 10, History: []Position{{Epoch: 1, LSN: 5}, third}}

	for _, c := range []struct {
		name    string
		history []Position
		end     uint64
		want    SuffixFit
	}{
		{"empty", nil, 0, LogLacks},
		{"just before the base", []Position{first}, 4, LogLacks},
		{"at the base", []Position{first}, 5, LogShorter},
		{"another write at the base", []Position{first, {Epoch: 2, LSN: 5}}, 5, LogDiverged},
		{"one write short", []Position{first, third}, 9, LogShorter},
		{"another write within the suffix", []Position{first}, 8, LogDiverged},
		{"equal", []Position{first, third}, 10, LogComplete},
		{"equally long, with other writes", []Position{first}, 10, LogDiverged},
		{"longer, with a write from before the marker", []Position{first, third}, 11, LogDiverged},
		{"longer, with a write of the marker's epoch", []Position{first, third, {Epoch: 4, LSN: 11}}, 11, LogComplete},
		{"longer, with a later write", []Position{first, third, {Epoch: 5, LSN: 11}}, 12, LogComplete},
		{"a later write after other writes", []Position{first, {Epoch: 5, LSN: 11}}, 11, LogDiverged},
	} {
		if got := FitSuffix(&suffix, c.history, c.end); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
		if got := FitSuffix(&Suffix{}, c.history, c.end); got != LogComplete {
			t.Errorf("%s, and the witness has stored nothing: got %d, want LogComplete", c.name, got)
		}
	}
}

func TestSuffixesOverLimit(t *testing.T) {
	suffixes := []Suffix{{Bytes: 30}, {}, {Bytes: 50}, {Bytes: 20}}
	ages := []int64{200, 0, 100, 300}

	for _, c := range []struct {
		name                  string
		maxBytes, purgeWithin int64
		want                  []int
	}{
		{"exactly at both limits", 100, 600, nil},
		{"one byte too many", 99, 0, []int{2}},
		{"the longest is not enough", 49, 0, []int{0, 2}},
		{"no space", 0, 0, []int{0, 2, 3}},
		{"too old", 100, 598, []int{3}},
		{"an old one makes room", 80, 598, []int{3}},
		{"all but the empty one are too old", 100, 2, []int{0, 2, 3}},
	} {
		got := SuffixesOverLimit(suffixes, ages, c.maxBytes, c.purgeWithin)
		slices.Sort(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
