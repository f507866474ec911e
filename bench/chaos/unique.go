package chaos

import (
	"fmt"

	"tandem/bench/check"
	"tandem/bench/load"
)

// racesText describes the races for unique values, if there were any.
func racesText(r check.Races) string {
	if r == (check.Races{}) {
		return ""
	}
	return fmt.Sprintf("unique      %d writes refused, %d lookups found a user and %d none; slowest create or lookup %v\n",
		r.Refused, r.Found, r.Free, load.RoundDuration(r.Slowest))
}
