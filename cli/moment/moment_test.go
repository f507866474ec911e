package moment

import (
	"strings"
	"testing"
	"time"
)

func TestParseMoment(t *testing.T) {
	now := time.Date(2027, 1, 5, 0, 30, 0, 0, time.FixedZone("CET", 3600))

	for typed, want := range map[string]string{
		"2027-01-04T09:30:00Z":           "2027-01-04T09:30:00Z",
		"2027-01-04t09:30:00.123z":       "2027-01-04T09:30:00.123Z",
		"2027-01-04T09:30:00,5-05:30":    "2027-01-04T15:00:00.5Z",
		" 2027-01-04  09:30:00 +0200 ":   "2027-01-04T07:30:00Z",
		"2027-01-04 09:30:00.25+02":      "2027-01-04T07:30:00.25Z",
		"2027-01-04 09:30 UTC":           "2027-01-04T09:30:00Z",
		"2027-01-04T09:30:00":            "2027-01-04T08:30:00Z local",
		"2027-01-04 9:30":                "2027-01-04T08:30:00Z local",
		"2027-01-04":                     "2027-01-03T23:00:00Z local",
		"00:10:15":                       "2027-01-04T23:10:15Z local",
		"23:00Z":                         "2027-01-04T23:00:00Z",
		"10m ago":                        "2027-01-04T23:20:00Z relative",
		"1h30m ago":                      "2027-01-04T22:00:00Z relative",
		"1.5 Hours ago":                  "2027-01-04T22:00:00Z relative",
		"2 days 3 mins ago":              "2027-01-02T23:27:00Z relative",
		"500ms ago":                      "2027-01-04T23:29:59.5Z relative",
		"":                               "",
		"ago":                            "",
		"10m":                            "",
		"10 ago":                         "",
		"2 months ago":                   "",
		"99999999999999999999999h ago":   "",
		"UTC":                            "",
		"2027-02-30 10:00":               "",
		"2027-01-04 25:00":               "",
		"2027-01-04 10:00 CST":           "",
		"2027-01-04 10:00 +99:00":        "",
		"04/01/2027":                     "",
		"0001-01-01T00:00:00Z":           "",
		"2027-01-04T09:30:00Z; and more": "",
	} {
		moment, err := Parse(typed, now)
		got := moment.Time.UTC().Format(time.RFC3339Nano)
		switch {
		case err != nil:
			got = ""
		case moment.Local:
			got += " local"
		case moment.Relative:
			got += " relative"
		}
		if got != want {
			t.Errorf("%q: got %q (error %v), want %q", typed, got, err, want)
		}
	}
}

func TestLocalTimeFollowsTZ(t *testing.T) {
	now := time.Date(2027, 1, 5, 23, 30, 0, 0, time.UTC).Local()

	for _, c := range []struct{ tz, typed, want string }{
		{"Europe/Berlin", "2027-01-05 10:30", "2027-01-05T09:30:00Z"},
		{":Europe/Berlin", "2027-07-05 10:30", "2027-07-05T08:30:00Z"},
		{"Europe/Berlin", "0:10", "2027-01-05T23:10:00Z"},
		{"", "10:30", "2027-01-05T10:30:00Z"},
		{"UTC0", "10:30", "2027-01-05T10:30:00Z"},

		{"Europe/Berlim", "10:30", `unknown time zone TZ="Europe/Berlim"`},
		{"CET-1CEST,M3.5.0,M10.5.0/3", "10:30", "unknown time zone"},
		{"Local", "10:30", "unknown time zone"},
		{t.TempDir(), "10:30", "unknown time zone"},
		{"Europe/Berlim", "10:30Z", "2027-01-05T10:30:00Z"},
		{"Europe/Berlim", "1h ago", "2027-01-05T22:30:00Z"},

		{"Europe/Berlin", "2026-10-25 01:59:59", "2026-10-24T23:59:59Z"},
		{"Europe/Berlin", "2026-10-25 02:00", "'2026-10-25 02:00:00 +02:00' for the first time or '2026-10-25 02:00:00 +01:00'"},
		{"Europe/Berlin", "2026-10-25 02:30 +01:00", "2026-10-25T01:30:00Z"},
		{"Europe/Berlin", "2026-10-25 03:00", "2026-10-25T02:00:00Z"},
		{"Europe/Berlin", "2026-03-29 02:30", "does not exist"},
		{"Europe/Berlin", "2026-03-29 03:00", "2026-03-29T01:00:00Z"},
		{"America/Los_Angeles", "2026-11-01 01:30", "ambiguous"},
		{"Australia/Lord_Howe", "2026-04-05 01:45", "ambiguous"},
		{"Pacific/Apia", "2011-12-30 12:00", "does not exist"},
	} {
		t.Setenv("TZ", c.tz)
		moment, err := Parse(c.typed, now)
		got := moment.Time.UTC().Format(time.RFC3339)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q with TZ=%s: got %s, want %s", c.typed, c.tz, got, c.want)
		}
	}
}
