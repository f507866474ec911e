package fields

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// The decimal marks, as --decimal names them.
const (
	Point = "point"
	Comma = "comma"
)

const (
	maxNumberLength = 64

	maxFloatDigits = 15 // a float64 keeps at least this many decimal digits exactly
	maxShownDigits = 11 // a spreadsheet writes longer numbers in a rounded form, such as 1.23457E+11
)

// notations match a number's sign, whole part, fraction and exponent, for each decimal mark.
var notations = map[string]*regexp.Regexp{
	Point: regexp.MustCompile(`^([+-]?)(\d+|[1-9]\d{0,2}(?:[,'’\p{Zs}]\d{3})+)(?:\.(\d*))?(?:[eE]([+-]?\d{1,3}))?$`),
	Comma: regexp.MustCompile(`^([+-]?)(\d+|[1-9]\d{0,2}(?:[.'’\p{Zs}]\d{3})+)(?:,(\d*))?(?:[eE]([+-]?\d{1,3}))?$`),
}

var nonDigit = regexp.MustCompile(`\D`)

var errAmbiguous = errors.New("is ambiguous: it has either a thousands separator or a decimal mark; name the decimal " +
	"mark with --decimal point or --decimal comma")

// ParseInteger parses a whole number, also in forms such as 3.0, 1 200 and 1.2E+03. decimal is Point, Comma, or empty
// if unknown. It refuses numbers whose value depends on the unknown decimal mark, such as 1,200, and numbers that a
// spreadsheet has probably rounded.
func ParseInteger(text, decimal string) (int64, error) {
	text = strings.Replace(strings.TrimSpace(text), "\u2212", "-", 1) // the minus sign of Nordic locales
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}

	var value *big.Rat
	var rounded bool
	for _, parts := range splitNumber(text, decimal) {
		other := value
		value, rounded = evaluate(parts[1], parts[2], parts[3], parts[4])
		if other != nil && other.Cmp(value) != 0 {
			return 0, fmt.Errorf("%q %w", text, errAmbiguous)
		}
	}

	switch {
	case rounded:
		return 0, fmt.Errorf("%q has probably been rounded; format the column as text, and enter all digits", text)
	case value == nil || !value.IsInt() || !value.Num().IsInt64():
		return 0, fmt.Errorf("expected a 64-bit integer, found %.40q", text)
	}

	return value.Num().Int64(), nil
}

// splitNumber returns the submatches of each notation that fits a number, without thousands separators.
func splitNumber(text, decimal string) (readings [][]string) {
	for mark, notation := range notations {
		if cmp.Or(decimal, mark) != mark || len(text) > maxNumberLength {
			continue
		}

		parts := notation.FindStringSubmatch(text)
		// A number with an exponent, such as 1.200E+03, never has a thousands separator.
		if parts == nil || (parts[4] != "" && strings.ContainsAny(parts[2], ".,")) {
			continue
		}
		parts[2] = nonDigit.ReplaceAllString(parts[2], "")
		readings = append(readings, parts)
	}

	return readings
}

// evaluate returns the exact value of a number's parts, and whether digits may have been lost when it was written.
func evaluate(sign, whole, fraction, exponent string) (value *big.Rat, rounded bool) {
	value, _ = new(big.Rat).SetString(sign + whole + "." + fraction + "0e" + cmp.Or(exponent, "0"))
	if !value.IsInt() || fraction == "" && exponent == "" {
		return value, false
	}

	digits := len(strings.TrimPrefix(value.Num().String(), "-"))
	return value, digits > maxFloatDigits || digits > maxShownDigits && digits > len(whole+fraction)
}
