package moment

import (
	"strings"
	"testing"
)

func TestParseWritten(t *testing.T) {
	berlin, err := ParseZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}

	for want, texts := range map[string][]string{
		"2021-03-14 15:09:26.500 zoned": {"2021-03-14 15:09:26.500999+00", "2021-03-14 20:39:26.5+05:30", "1615734566.5",
			"2021-03-14T10:09:26.5-0500", "1615734566500", "2021-03-14t15:09:26.5z"},
		"2021-03-14 15:09:26.000 zoned": {"1615734566", "Sun, 14 Mar 2021 15:09:26 GMT", "2021-03-14 15:09:26 UTC"},
		"2021-03-14 15:09:00.000 local": {"2021-03-14 16:09", "3/14/2021 4:09 PM", "14.03.2021, 16:09:00", "3/14/21 16:09"},
		"2021-10-02 22:00:00.000 local": {"2021/10/3", "3-Oct-21", "October 3, 2021 12:00 am", "03/10/21|dmy", "10/3/2021|mdy"},
		"ambiguous":                     {"03/10/2021", "14/03/21", "2021-10-31 02:30"},
		"expected a time":               {"44269", "1615734566500000", "2021-02-30", "2021-03-14 15:09 CST", "10:30", "3/14/2021|dmy"},
	} {
		for _, text := range texts {
			text, order, _ := strings.Cut(text, "|")
			at, err := ParseWritten(text, berlin, order)
			got := at.Time.UTC().Format("2006-01-02 15:04:05.000 ") + map[bool]string{false: "zoned", true: "local"}[at.Local]
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, want) {
				t.Errorf("%q: got %s, want %s", text, got, want)
			}
		}
	}
}
