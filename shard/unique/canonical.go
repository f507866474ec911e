package unique

import (
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"

	"tandem/shard"
)

// unicodeVersion is part of the data format. A later table could fold a character that this version has not assigned,
// which would change the id of a stored reservation. Such characters are therefore left alone (rule R90).
const unicodeVersion = "15.0.0"

// Canonical returns the form in which the named constraint compares the value of a user in a group. Ignoring case is
// Unicode's canonical caseless match, so accents count.
func Canonical(name, text string, group int64) string {
	ignoresCase := shard.HasOption(name, shard.IgnoreCase)

	switch {
	case ignoresCase && strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }):
		assigned := rangetable.Assigned(unicodeVersion)
		isKnown := func(r rune) bool { return unicode.Is(assigned, r) }
		isLater := func(r rune) bool { return !unicode.Is(assigned, r) }

		// Alternate between a run of characters that unicodeVersion knows, which is folded, and a run of later ones.
		var folded []byte
		for text != "" {
			rest := strings.TrimLeftFunc(text, isKnown)
			known := norm.NFD.String(text[:len(text)-len(rest)])
			runes := []rune(cases.Fold().String(known))
			for i, r := range runes {
				runes[i] = foldCherokee(r)
			}
			folded = append(folded, norm.NFD.String(string(runes))...)

			text = strings.TrimLeftFunc(rest, isLater)
			folded = append(folded, rest[:len(rest)-len(text)]...)
		}
		text = string(folded)
	case ignoresCase, shard.FieldOf(name) == shard.EmailField: // an email always ignores the case of A to Z
		lower := []byte(text)
		for i, b := range lower {
			if 'A' <= b && b <= 'Z' {
				lower[i] += 'a' - 'A'
			}
		}
		if string(lower) != text { // most values need no copy
			text = string(lower)
		}
	}

	if shard.HasOption(name, shard.PerGroup) {
		return strconv.FormatInt(group, 10) + ":" + text
	}

	return text
}

// foldCherokee folds that script to its capitals, as Unicode does. Package cases swaps the two cases instead.
func foldCherokee(r rune) rune {
	switch {
	case 0xAB70 <= r && r <= 0xABBF:
		return r - 0xAB70 + 0x13A0
	case 0x13F8 <= r && r <= 0x13FD:
		return r - 0x13F8 + 0x13F0
	}

	return r
}
