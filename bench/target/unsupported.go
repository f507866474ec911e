package target

import (
	"fmt"
	"slices"
)

// Unsupported marks the features that a service does not have. Their checks are skipped.
type Unsupported struct{ ETag, Total, After, Conflict, Codes, Body bool }

// UnsupportedHelp lists the values of --without.
const UnsupportedHelp = "etag, total, after, conflict, codes, body"

// skippedChecks describes what goes unchecked for each value of --without.
var skippedChecks = map[string]string{
	"etag":     "ETag and If-Match: conditional updates were sent unconditionally",
	"total":    "totals of lists (X-Total-Count)",
	"after":    "cursor pagination (after, Link): the final listing used offsets",
	"conflict": "creates of existing users (409): none were sent",
	"codes":    "the exact 2xx status of a response",
	"body":     "response bodies of writes: their effect was checked by reads",
}

// parseUnsupported parses the values of --without.
func parseUnsupported(names []string) (Unsupported, error) {
	for _, name := range names {
		if skippedChecks[name] == "" {
			return Unsupported{}, fmt.Errorf("expected any of %s, found %q", UnsupportedHelp, name)
		}
	}

	return Unsupported{
		ETag:     slices.Contains(names, "etag"),
		Total:    slices.Contains(names, "total"),
		After:    slices.Contains(names, "after"),
		Conflict: slices.Contains(names, "conflict"),
		Codes:    slices.Contains(names, "codes"),
		Body:     slices.Contains(names, "body"),
	}, nil
}

// SkippedChecks describes, for a report, the checks that the values of --without disable.
func SkippedChecks(names []string) []string {
	checks := []string{}
	for _, name := range slices.Sorted(slices.Values(names)) {
		checks = append(checks, skippedChecks[name])
	}
	return slices.Compact(checks)
}
