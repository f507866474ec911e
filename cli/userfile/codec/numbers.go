package codec

import (
	"math"
	"strconv"
	"strings"
)

// IsDistorted reports whether a cell displays a bare number, but rounded or with thousands separators.
func IsDistorted(shown, stored string) bool {
	bare := strings.ReplaceAll(strings.TrimSpace(shown), ",", "")
	displayed, shownErr := strconv.ParseFloat(bare, 64)
	value, err := strconv.ParseFloat(stored, 64)
	if shownErr != nil || err != nil {
		return false
	}
	isRounded := displayed != value && math.Abs(displayed-value) <= 0.5 // a date that shows its year is further off

	return isRounded || strings.ContainsAny(shown, ",E")
}

// NumberText returns a stored number without the noise of binary fractions, which lies beyond a spreadsheet's 15
// digits.
func NumberText(stored string) string {
	value, err := strconv.ParseFloat(stored, 64)
	if err != nil || !strings.ContainsAny(stored, ".eE") {
		return stored
	}
	if value != math.Trunc(value) {
		value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'e', 14, 64), 64)
	}

	return strconv.FormatFloat(value, 'f', -1, 64)
}
