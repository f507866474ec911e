package cli

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"tandem/shard"
)

// keepAmount matches one amount of --keep-within. It includes all of restic's syntax, in which m means months. Reading
// it as minutes, as our other flags do, would delete the copies of those who rely on that.
var keepAmount = regexp.MustCompile(`(-?\d+) ?(years?|y|months?|mo|m|weeks?|w|days?|d|hours?|h) ?`)

// maxKeepHours is over 200 years. Beyond 292, restic's arithmetic overflows, and it can expire every copy.
const maxKeepHours = 2_000_000

// parseKeepWithin returns how many hours a value of --keep-within reaches back from now, and the value in words.
// Zero hours mean that nothing expires.
func parseKeepWithin(text string, now time.Time) (hours int, words string, _ error) {
	amounts := map[byte]int{} // by the unit's first letter; as in restic, a repeated unit replaces the earlier one
	for _, match := range keepAmount.FindAllStringSubmatch(text, -1) {
		number, _ := strconv.ParseInt(match[1], 10, 32) // too large a number becomes the largest
		amounts[match[2][0]] = int(number)
	}

	var parts []string
	for _, unit := range []string{"year", "month", "week", "day", "hour"} {
		if number := amounts[unit[0]]; number != 0 {
			parts = append(parts, shard.Quantity(number, unit))
		}
	}
	span := now.Sub(now.AddDate(-amounts['y'], -amounts['m'], -7*amounts['w']-amounts['d']))
	hours = int(math.Ceil(span.Hours())) + amounts['h']

	unread := strings.TrimSpace(keepAmount.ReplaceAllString(text, ""))
	if unread != "" || (len(parts) > 0 && hours <= 0) {
		return 0, "", fmt.Errorf("--keep-within: %q: expected a positive period in whole hours, days, weeks, months or "+
			"years, such as 36h, 30d, 2w, 6mo or 1y", text)
	}
	if hours == 0 {
		return 0, "forever", nil
	}

	return min(hours, maxKeepHours), strings.Join(parts, " and "), nil
}
