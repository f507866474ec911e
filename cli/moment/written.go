package moment

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The orders of a date's numbers, as --date-order names them.
const (
	DayFirst   = "dmy"
	MonthFirst = "mdy"
)

var (
	// epoch matches seconds or milliseconds since 1970, from 1973 to 2286. Other units do not match, and so are not
	// misread.
	epoch = regexp.MustCompile(`^(?:([1-9]\d{8,9})(?:[.,](\d+))?|([1-9]\d{11,12})(?:\.0+)?)$`)

	dateAndClock = regexp.MustCompile(`^(.+?)(?:(?:T|,? )(\d\d?)(:\d\d[\d:.,]*) ?([AP]M)?(.*))?$`)
	numericDate  = regexp.MustCompile(`^(\d\d?)([./-])(\d\d?)[./-](\d{4}|\d\d)$`)

	// commonLayouts are tried first, for speed.
	commonLayouts = []string{time.RFC3339, "2006-01-02 15:04:05Z07"}
	dateLayouts   = []string{"2006-1-2", "2006/1/2", "2006.1.2", "Mon, 2 Jan 2006", "2 Jan 2006", "2 January 2006",
		"2-Jan-2006", "2-Jan-06", "Jan 2, 2006", "January 2, 2006", "Monday, January 2, 2006"}
)

var errNotWritten = errors.New("expected a time such as 2026-01-31T09:30:00Z, or seconds or milliseconds since 1970")

// ParseWritten parses a time as databases and spreadsheets write it. zone applies if the text has none. order is
// DayFirst, MonthFirst, or empty if unknown.
func ParseWritten(text string, zone *time.Location, order string) (Moment, error) {
	if match := epoch.FindStringSubmatch(text); match != nil {
		ms, err := strconv.ParseInt(cmp.Or(match[3], match[1]+(match[2] + "000")[:3]), 10, 64)
		return Moment{Time: time.UnixMilli(ms)}, err
	}
	for _, layout := range commonLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			return Moment{Time: t}, nil
		}
	}

	match := dateAndClock.FindStringSubmatch(normalize(text))
	if match == nil {
		return Moment{}, errNotWritten
	}
	date, err := parseDate(match[1], order)
	if err != nil {
		return Moment{}, err
	}

	hour, _ := strconv.Atoi(match[2])
	if match[4] == "PM" && hour < 12 {
		hour += 12
	} else if match[4] == "AM" && hour == 12 {
		hour = 0
	}

	iso := fmt.Sprintf("%s %d%s%s", date.Format(time.DateOnly), hour, cmp.Or(match[3], ":00"), match[5])
	parsed, err := parseAbsolute(iso, date.In(zone))
	if err == errNotATime { // its examples are for typed times
		err = errNotWritten
	}

	return parsed, err
}

// parseDate refuses a date that could mean two days.
func parseDate(text, order string) (time.Time, error) {
	layouts := dateLayouts
	if match := numericDate.FindStringSubmatch(text); match != nil {
		year := "2006"[4-len(match[4]):]
		dayFirst := strings.Join([]string{"2", "1", year}, match[2])
		monthFirst := strings.Join([]string{"1", "2", year}, match[2])
		layouts = map[string][]string{DayFirst: {dayFirst}, MonthFirst: {monthFirst},
			"": {dayFirst, monthFirst, "06-01-02", "06/01/02"}}[order]
	}

	var date time.Time
	for _, layout := range layouts {
		other, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if !date.IsZero() && !date.Equal(other) {
			return date, fmt.Errorf("the date is ambiguous, either %s or %s; give --date-order dmy or mdy",
				date.Format("2 January 2006"), other.Format("2 January 2006"))
		}
		date = other
	}
	if date.IsZero() {
		return date, errNotWritten
	}

	return date, nil
}

// ParseZone returns the zone that has a name such as Europe/Berlin, or an offset such as +01:00.
func ParseZone(name string) (*time.Location, error) {
	if fixed, err := parseAbsolute("00:00 "+normalize(name), time.Unix(0, 0).UTC()); err == nil {
		return fixed.Time.Location(), nil
	}

	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("%q: expected UTC, a name such as Europe/Berlin, or an offset such as +01:00", name)
	}

	return zone, nil
}
