package search

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestTimesAreConvertedAsPackageTimeDoes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		at := time.Date(1896+4*r.IntN(60)+r.IntN(2), time.Month(1+r.IntN(12)), r.IntN(3), r.IntN(24), r.IntN(60), r.IntN(60), r.IntN(3)*25e7, time.UTC)
		layout := []string{time.RFC3339Nano, "2006-01-02 15:04:05.000-0700", "2006-01-02t15:04:05.99 -07:00 MST", time.RFC3339Nano + "[a/b]"}[r.IntN(4)]
		text := at.In(time.FixedZone("", 60*(r.IntN(2*1439+1)-1439))).Format(layout)

		if got, want := ConvertTime(TextKey(text), 0, InstantForm), at.Format("2006-01-02T15:04:05.99"); string(got[1:]) != want {
			t.Fatalf("%s: got %q, want %s", text, got, want)
		}

		// The range of each prefix has the time's record, which an earlier release would have written otherwise.
		record := string(appendRank(nil, ConvertTime(TextKey(text), 0, RankForm), false))
		s := step{Term: Term{Op: StartsWith}, key: TextKey(text[:1+r.IntN(14)]), path: []string{"a"}}
		if within := comparedRange(&s); record < within.From || record >= within.To {
			t.Fatalf("%s: the range %q of %q lacks %q", text, within, s.key, record)
		}
		spelt := appendRank(nil, TextKey(text), false)
		if IsUnconverted([]byte(record)) || IsUnconverted(spelt) != (string(spelt) != record) {
			t.Fatalf("%s: got the wrong opinion of the record %q", text, record)
		}
	}

	for text := range strings.SplitSeq("2027|2027-02-29|2027-13-01|2027-01-31T|2027-01-31 24:00|2027-01-31T09:30+1|"+
		"2027-01-31T09:30:00 CET|2027-01-31T09:30:00.|2027-01-31-a|9999-12-31T23:00-05", "|") {
		if IsTime(text) {
			t.Errorf("%s is a time", text)
		}
	}
}
