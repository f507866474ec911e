// Package moment parses the times that people type, and those that other programs write in files.
package moment

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the gateway's image has no zone files
)

// Moment is a time that a person typed.
type Moment struct {
	Time     time.Time
	Relative bool // it was given as "… ago", and so depends on when it was parsed
	Local    bool // it named no zone, so the local one was assumed
}

// The patterns apply to text in upper case.
var (
	dateAndTime = regexp.MustCompile(`^(?:(\d{4}-\d\d-\d\d)(?:[T ]|$))?(?:(\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?)?` +
		` ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?$`)
	amount = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([A-Z]+) ?`)
)

const day = 24 * time.Hour

var units = map[string]time.Duration{
	"MS": time.Millisecond,
	"S":  time.Second, "SEC": time.Second, "SECOND": time.Second,
	"M": time.Minute, "MIN": time.Minute, "MINUTE": time.Minute,
	"H": time.Hour, "HR": time.Hour, "HOUR": time.Hour,
	"D": day, "DAY": day,
	"W": 7 * day, "WEEK": 7 * day,
}

var errNotATime = errors.New("expected a time such as 2027-01-05T09:30:00Z, '2027-01-05 10:30 +01:00', " +
	"'2027-01-05 10:30', 10:30:15 or '10m ago'")

// Parse parses a date with a time, either of them alone, or a duration followed by "ago". now supplies today's
// date and the local zone; for time.Local, that is the zone that TZ names. Abbreviations such as CST are rejected,
// because they are ambiguous.
func Parse(text string, now time.Time) (Moment, error) {
	normal := normalize(text)

	if period, isRelative := strings.CutSuffix(normal, " AGO"); isRelative {
		if ago, ok := parsePeriod(period); ok {
			return Moment{Time: now.Add(-ago).Truncate(time.Millisecond), Relative: true}, nil
		}
	}

	moment, err := parseAbsolute(normal, now)
	if err != nil {
		return Moment{}, fmt.Errorf("%q: %w", text, err)
	}

	return moment, nil
}

// ParsePeriod parses a positive duration, which may be in days or weeks.
func ParsePeriod(text string) (time.Duration, error) {
	period, ok := parsePeriod(normalize(text))
	if !ok || period <= 0 {
		return 0, fmt.Errorf("%q: expected a positive duration such as 90m, 36h, 7d or '2 weeks'", text)
	}

	return period, nil
}

// normalize returns a text in upper case, with single spaces between its words.
func normalize(text string) string { return strings.Join(strings.Fields(strings.ToUpper(text)), " ") }

// parsePeriod parses amounts such as "1H30M" and "2 DAYS".
func parsePeriod(text string) (time.Duration, bool) {
	const longest = 100 * 365 * day
	total := 0.0

	for text != "" {
		match := amount.FindStringSubmatch(text)
		if match == nil {
			return 0, false
		}

		unit, known := units[match[2]]
		if !known {
			unit, known = units[strings.TrimSuffix(match[2], "S")]
		}
		number, err := strconv.ParseFloat(match[1], 64)
		total += number * float64(unit)
		if !known || err != nil || total > float64(longest) {
			return 0, false
		}
		text = text[len(match[0]):]
	}

	return time.Duration(total), true
}

// parseAbsolute parses a text that matches dateAndTime.
func parseAbsolute(text string, now time.Time) (Moment, error) {
	match := dateAndTime.FindStringSubmatch(text)
	if match == nil || match[1] == "" && match[2] == "" {
		return Moment{}, errNotATime
	}
	date, clock := match[1], match[2]+match[3]
	zone := strings.ReplaceAll(match[4], ":", "")

	switch zone {
	case "":
		if now.Location() == time.Local {
			local, err := localZone()
			if err != nil {
				return Moment{}, err
			}
			now = now.In(local)
		}
	case "Z", "UTC", "GMT":
		now = now.UTC()
	default:
		offset, err := time.Parse("-0700", (zone + "00")[:5])
		if err != nil {
			return Moment{}, errNotATime
		}
		_, seconds := offset.Zone()
		now = now.In(time.FixedZone("", seconds))
	}

	date = cmp.Or(date, now.Format(time.DateOnly))
	clock = cmp.Or(clock, "00:00")
	if match[3] == "" {
		clock += ":00"
	}
	wall, err := time.Parse(time.DateTime, date+" "+clock)
	if err != nil {
		return Moment{}, errNotATime
	}

	parsed, err := inZone(wall, now.Location())
	if err == nil && parsed.IsZero() { // a restore would take the zero time to mean the latest state
		err = errNotATime
	}

	return Moment{Time: parsed, Local: zone == ""}, err
}

// localZone returns the zone that the variable TZ names, or the system's zone if it is not set. Unlike time.Local, it
// does not fall back to UTC, which would restore the wrong time.
func localZone() (*time.Location, error) {
	value, isSet := os.LookupEnv("TZ")
	name := strings.TrimPrefix(value, ":")

	var zone *time.Location
	var err error
	switch {
	case !isSet:
		return time.Local, nil
	case name == "UTC0":
		return time.UTC, nil
	case strings.HasPrefix(name, "/"):
		var data []byte
		data, err = os.ReadFile(name)
		if err == nil {
			zone, err = time.LoadLocationFromTZData(name, data)
		}
	default:
		zone, err = time.LoadLocation(name)
	}

	if err != nil || zone == time.Local { // only Go knows a zone called Local
		return nil, fmt.Errorf("unknown time zone TZ=%q; set TZ to a name such as Europe/Berlin, or add an offset "+
			"such as +01:00 or Z to the time", value)
	}

	return zone, nil
}

// inZone returns the instant at which a zone's clocks show the date and time that wall has in UTC. It fails if they do
// so twice or never, because they are changed then.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	const withOffset = "'2006-01-02 15:04:05.999 -07:00'"

	var matches []time.Time
	var choices []string
	for _, near := range []time.Time{wall.Add(-day), wall.Add(day)} {
		_, offset := near.In(zone).Zone()
		instant := wall.Add(-time.Duration(offset) * time.Second)
		choices = append(choices, instant.In(time.FixedZone("", offset)).Format(withOffset))

		if _, actual := instant.In(zone).Zone(); actual == offset {
			matches = append(matches, instant.In(zone))
		}
	}

	switch {
	case len(matches) == 0:
		return time.Time{}, fmt.Errorf("this local time does not exist, because the clocks skip it; write %s or %s",
			choices[1], choices[0])
	case !matches[0].Equal(matches[len(matches)-1]):
		return time.Time{}, fmt.Errorf("this local time is ambiguous, because the clocks go back; write %s for the "+
			"first time or %s for the second", choices[0], choices[1])
	}

	return matches[0], nil
}
