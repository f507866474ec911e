package fields

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"tandem/cli/userfile/members"
)

// Further titles for the parts of a name, normalized. They only complete a name that was found under another title.
var (
	moreFirstNameTitles = []string{"first", "firstnames", "givennames", "forenames", "firstnm"}
	moreLastNameTitles  = []string{"lastnames", "surnames", "familienname", "zuname", "nomdefamille", "achternaam",
		"apellido", "apellidos", "sobrenome", "cognome", "efternamn", "nazwisko", "фамилия", "lastnm", "familynm"}

	// Beside "name", these may also be a last visit or a kind of account.
	vagueLastNameTitles = []string{"last", "family"}

	// Beside these first names, "name" is the usual title of the last name.
	beforeNameTitles = []string{"vorname", "vornamen", "rufname", "prénom", "prenom", "voornaam"}
)

// nameParts has the columns that may have what a name lacks, or -1.
type nameParts struct {
	first, last int
	isLastName  bool // the titles say that the name is only the last name
	isFirstName bool // or only the first name
	isVague     bool // last has one of vagueLastNameTitles
}

// NameSign is what a record shows about a name that has a last name beside it.
type NameSign uint8

// One record cannot tell "Mary Ann" beside "Lee" from "Ann Lee" beside "Kim". Such a name is completed for the time
// being, and the other names of its file decide.
const (
	WholeName   NameSign = iota + 1 // it has several words, and the last name is among them
	HalfName                        // it is one word, and not the last name
	LikelyHalf                      // it has several other words
	LikelyWhole                     // likewise, and the other column may be no last name
)

var noParts = nameParts{first: -1, last: -1}

// findParts returns the parts beside the name in a column. keys are the normalized titles.
func findParts(keys []string, column int) nameParts {
	firsts := slices.Concat(firstNameTitles, moreFirstNameTitles, beforeNameTitles)
	lasts := slices.Concat(lastNameTitles, moreLastNameTitles)
	own, parts := keys[column], noParts
	isFirst, isLast := slices.Contains(firsts, own), slices.Contains(lasts, own)
	lasts = append(lasts, vagueLastNameTitles...)
	if isLast {
		firsts = append(firsts, Titles[Name])
	}

	if found := findFirst(keys, firsts); found != nil && (own == Titles[Name] || isLast) {
		parts.first, parts.isLastName = found[0], isLast || slices.Contains(beforeNameTitles, keys[found[0]])
	}
	if found := findFirst(keys, lasts); found != nil && (own == Titles[Name] || isFirst) {
		parts.last, parts.isFirstName = found[0], isFirst
		parts.isVague = !isFirst && slices.Contains(vagueLastNameTitles, keys[found[0]])
	}

	return parts
}

// completeName adds to a user's name what it lacks of the parts in a record. It returns the columns that it has added.
func completeName(user *Object, record []members.Member, parts nameParts) (added []int) {
	if max(parts.first, parts.last) < 0 || user.Values[Name].Kind() != '"' {
		return nil
	}
	textAt := func(column int) string {
		if column < 0 || record[column].Value.Kind() != '"' || isNull(record[column].Value) {
			return ""
		}
		return strings.TrimSpace(members.Text(record[column].Value))
	}
	written := members.Text(user.Values[Name])
	name := strings.TrimSpace(written)
	first, last := textAt(parts.first), textAt(parts.last)
	if parts.isVague && last != "" && !resemblesName(last, name) {
		last = ""
	}
	hasLast := false
	if last != "" {
		hasLast = strings.HasSuffix(name, " "+last) || hasPart(name, last) ||
			hasPart(withoutUmlauts.Replace(name), withoutUmlauts.Replace(last))
	}
	if hasLast && countNames(name) > 1 {
		user.NameSign = WholeName
	}

	whole := ""
	switch hasBoth := first != "" && last != ""; {
	case name == "", strings.Contains(name, "@"):
	case hasBoth && (strings.EqualFold(name, first) || strings.EqualFold(name, last)):
		whole, added = first+" "+last, []int{parts.first, parts.last}
	case hasBoth: // a whole name, or one that its user has chosen
	case parts.isLastName && strings.HasSuffix(first, " "+name):
		whole, added = first, []int{parts.first}
	case last != "" && !hasLast:
		whole, added = name+" "+last, []int{parts.last}
		switch {
		case parts.isFirstName, countNames(name) < 2:
			user.NameSign = HalfName
		case parts.isVague:
			user.NameSign = LikelyWhole
		default:
			user.NameSign = LikelyHalf
		}
	case first != "" && !hasPart(name, first) && (parts.isLastName || countNames(name) < 2): // unlike Bob Lind, for Robert
		whole, added = first+" "+name, []int{parts.first}
	}

	if added != nil {
		user.ShortName, user.Values[Name] = written, members.Quote(whole)
		user.HasHalfName = false
	}

	return added
}

// RivalName returns, in the syntax of --map, where a record has another name beside one that may be only a handle.
func RivalName(user *Object, l *Layout) string {
	name := strings.TrimSpace(user.Text[Name])
	if name == "" || strings.Contains(name, " ") {
		return ""
	}

	var titles []string
	differs := false
	for _, column := range l.rivals {
		rival := user.record[column]
		titles = append(titles, rival.Name)
		isText := rival.Value.Kind() == '"' && !members.IsEmpty(rival.Value) && !isNull(rival.Value)
		differs = differs || (isText && members.Text(rival.Value) != name)
	}
	if !differs {
		return ""
	}

	return strings.Join(titles, "+")
}

// withoutUmlauts spells a name as passports do.
var withoutUmlauts = strings.NewReplacer(
	"ä", "ae", "ö", "oe", "ü", "ue", "æ", "ae", "ø", "oe", "å", "aa", "ß", "ss",
	"Ä", "Ae", "Ö", "Oe", "Ü", "Ue", "Æ", "Ae", "Ø", "Oe", "Å", "Aa")

// resemblesName reports whether a text is written like a name beside it, and not like a date, a flag or a keyword.
func resemblesName(text, name string) bool {
	hasCapital := func(s string) bool { return strings.ContainsFunc(s, unicode.IsUpper) }

	return strings.ContainsFunc(text, unicode.IsLetter) && !strings.ContainsAny(text, "0123456789@") &&
		!members.IsYesOrNo([]byte(text)) && hasCapital(text) == hasCapital(name)
}

// findNestedParts is like findParts, for a name that is the member key of an object.
func findNestedParts(object []members.Member, key string) nameParts {
	keys := members.Names(object)
	for i, name := range keys {
		keys[i] = normalize(name)
	}
	if i := members.Index(object, key); i >= 0 {
		return findParts(keys, i)
	}

	return noParts
}

// maxParticle is the most letters of words such as "van", which different parts of a name can share.
const maxParticle = 3

// hasPart reports whether a name has a part, or one of its main words, regardless of case and accents.
func hasPart(name, part string) bool {
	words, wanted := plainWords(name), plainWords(part)
	isMissing := func(word string) bool { return !slices.Contains(words, word) }
	isShared := func(word string) bool { return len([]rune(word)) > maxParticle && !isMissing(word) }
	needsNoSpace := func(r rune) bool {
		return unicode.In(r, unicode.Han, unicode.Hangul, unicode.Hiragana, unicode.Katakana)
	}

	return !slices.ContainsFunc(wanted, isMissing) || slices.ContainsFunc(wanted, isShared) ||
		(strings.ContainsFunc(part, needsNoSpace) && strings.Contains(name, part))
}

// plainWords returns the words of a name, in lower case and without accents.
func plainWords(name string) []string {
	return strings.Fields(strings.Map(func(r rune) rune {
		switch {
		case unicode.IsMark(r), r == '\'', r == '’':
			return -1
		case unicode.IsLetter(r):
			return unicode.ToLower(r)
		}
		return ' '
	}, norm.NFD.String(name)))
}

var particles = []string{"van", "von", "de", "der", "den", "del", "della", "da", "di", "dos", "du", "la", "le", "al",
	"el"}

// countNames returns the number of words in a name, without those that only begin a last name.
func countNames(name string) int {
	isParticle := func(word string) bool { return slices.Contains(particles, word) }

	return len(slices.DeleteFunc(strings.Fields(strings.ToLower(name)), isParticle))
}
