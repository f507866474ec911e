package userfile

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/merge"
)

// address matches a text that has an email address. The field may hold any other text, which stays as it is.
var address = regexp.MustCompile(`.@.+\..`)

// cleanEmail removes the invisible characters that come with a pasted address, and would hide it from lookups.
func cleanEmail(r reading, e *entry) {
	user := &e.user
	email := user.Text[fields.Email]
	if !strings.ContainsFunc(email, isInvisible) || !address.MatchString(email) ||
		merge.IsAsExported(user.Base, fields.Email, email) {
		return
	}

	// In some scripts, such as Persian, a joiner between letters is part of the spelling.
	var clean []rune
	runes := []rune(email)
	for i, c := range runes {
		isSpelling := unicode.Is(unicode.Join_Control, c) && i > 0 && i < len(runes)-1 &&
			unicode.In(runes[i-1], unicode.Arabic, unicode.Mark) && unicode.IsLetter(runes[i+1])
		if !isInvisible(c) || isSpelling {
			clean = append(clean, c)
		}
	}

	if len(clean) < len(runes) {
		note(r, "line %d: removed the invisible characters from the email %+.80q, and from later ones", e.Line, email)
		user.Text[fields.Email] = strings.TrimSpace(string(clean))
		user.Values[fields.Email] = members.Quote(user.Text[fields.Email])
	}
}

// isInvisible reports whether a character shows nothing, and is not one of ASCII's spaces, which people can type.
func isInvisible(c rune) bool {
	if c < utf8.RuneSelf {
		return unicode.IsControl(c) && !unicode.IsSpace(c)
	}

	return unicode.In(c, unicode.Cc, unicode.Cf, unicode.Z, unicode.Variation_Selector,
		unicode.Other_Default_Ignorable_Code_Point)
}
