package merge

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"

	"tandem/cli/userfile/fields"
	"tandem/wire/api"
)

var (
	// errorValue matches what a failed formula shows. Spreadsheets translate the words.
	errorValue = regexp.MustCompile(`^(#[\p{Lu}/0_.¡¿]{3,}[!?]|#N/?[ABDV]|#Н/Д|#{3,}|(Err|Fehler) ?:\d{3})$`)

	// typedNumber matches what a spreadsheet takes for a number, and savedNumber how it writes one.
	typedNumber = regexp.MustCompile(`^[\s(+\-\p{Sc}]*([\d.,]*\d(?:[eE][+-]?\d+)?)[\s.)%\-\p{Sc}]*$`)
	savedNumber = regexp.MustCompile(`^-?\p{Sc}?((?:0|[1-9]\d*)(?:[.,]\d+)*(?:[eE][+-]\d+)?)\s?[%\p{Sc}]?$`)

	// cutInteger matches what remains of 16 digits that are typed into a numeric cell. More get an exponent.
	cutInteger = regexp.MustCompile(`^-?\d{15}0$`)

	// dateOrTime matches 1/2, MAR1 and 12:30, and what a spreadsheet makes of them.
	dateOrTime = regexp.MustCompile(`(?i)^(\d{1,4}[-/.:]\d{1,4}([-/.: T]\d{1,4})*( ?[AP]M)?|\d\d? ?[AP]M|` +
		`[\d\-/. ]*(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}[\d\-/., ]*)$`)
	digits = regexp.MustCompile(`\d+`)

	// beyondASCII matches up to two characters, because one of three bytes splits a character of a two-byte encoding.
	beyondASCII = regexp.MustCompile(`[^\x00-\x7f]{1,2}`)

	lineEnd = regexp.MustCompile(`\r\n|\n\r|\r`)
)

// Accident returns why a row's edits seem unintended, or "" if they do not. An added row has an empty stored user.
func Accident(change Change, stored, edited api.User) string {
	if change.Moved != "" {
		return change.Moved
	}

	tookName := stored.Name != "" && edited.Email == stored.Name && !strings.Contains(stored.Name, "@")
	if tookName && edited.Name != stored.Name && edited.Email != stored.Email {
		return "has its name in place of its email"
	}

	before := Cells(stored)
	for field, cell := range Cells(edited) {
		old, name := before[field], fields.Names[field]
		switch {
		case change.Base != "" && change.Fields[fields.ID]:
			return "has the " + fields.BaseTitle + " of another id, as after sorting only some columns"
		case cell == old, change.Base != "" && !change.Fields[field]:
			continue
		case errorValue.MatchString(cell):
			return "has the error value " + cell + " as its " + name
		case isGarbled(old, cell):
			return "has lost characters of its " + name + ", probably to a wrong encoding"
		case withoutControls(old) == withoutControls(cell):
			return "differs only in the line ends or control characters of its " + name
		case isSameNumber(old, cell), field == fields.Group && cutInteger.MatchString(cell):
			return "has lost zeros, digits or a sign of its " + name + ", which was probably taken for a number"
		case isConverted(old, cell):
			return "has its " + name + " converted to a date, a truth value or a formula's result"
		}
	}

	return ""
}

// maxProbes is how many lost pieces of a cell isGarbled tries with each encoding.
const maxProbes = 4

// isGarbled reports whether a wrong encoding has damaged a cell. A spreadsheet may take UTF-8 for another encoding, or
// save in one that lacks some characters or that the import takes for Windows-1252.
func isGarbled(stored, cell string) bool {
	lost := slices.DeleteFunc(beyondASCII.FindAllString(stored, -1), func(piece string) bool {
		return strings.Contains(cell, piece)
	})
	if len(lost) == 0 {
		return false
	}

	legible := strings.Map(dropMark, cell)
	if len(cell)-len(legible) > len(stored)-len(strings.Map(dropMark, stored)) {
		return true
	}

	for _, other := range slices.Concat(charmap.All, japanese.All, korean.All, simplifiedchinese.All,
		traditionalchinese.All) {
		saved, err := other.NewEncoder().String(stored)
		if read, _ := charmap.Windows1252.NewDecoder().String(saved); err == nil && read == cell {
			return true
		}

		for _, piece := range lost[:min(len(lost), maxProbes)] {
			misread, _ := other.NewDecoder().String(piece) // it accepts every byte
			misread = strings.Map(dropMark, misread)
			isDistinct := len(misread) > len(piece) && !strings.Contains(stored, misread)
			if isDistinct && strings.Contains(legible, misread) {
				return true
			}
		}
	}

	return false
}

// dropMark is a mapping that removes what programs write for a character or a byte that an encoding lacks.
func dropMark(r rune) rune {
	if r == '?' || r == unicode.ReplacementChar || r > unicode.MaxASCII && unicode.In(r, unicode.Cc, unicode.Co) {
		return -1
	}
	return r
}

// withoutControls returns a text with line feeds as its line ends, and no other control characters.
func withoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && unicode.IsControl(r) {
			return -1
		}
		return r
	}, lineEnd.ReplaceAllString(text, "\n"))
}

// isSameNumber reports whether a cell is the stored text, read as a number and written again.
func isSameNumber(stored, cell string) bool {
	typed, saved := typedNumber.FindStringSubmatch(stored), savedNumber.FindStringSubmatch(cell)
	isNegated := stored == "-"+cell || cell == "-"+stored
	if typed == nil || saved == nil || isNegated {
		return false
	}

	tolerance := 0.0
	switch text := saved[1]; {
	case strings.ContainsAny(text, "eE"):
		tolerance = 5e-3 // the scientific format shows three digits
	case strings.ContainsAny(typed[1], ".,"):
		tolerance = 1e-8 // the general one, about ten
	case strings.HasSuffix(text, "0"):
		tolerance = 1e-14 // the digits after the 15th become zeros
	case savedNumber.MatchString(stored) && typed[1] != text && !strings.ContainsAny(typed[1]+text, "eE.,"):
		return false // two integers differ, even if a float64 cannot tell them apart
	}

	for _, comma := range []string{"", "."} { // it separates thousands or decimals
		was, wasErr := strconv.ParseFloat(strings.ReplaceAll(typed[1], ",", comma), 64)
		now, nowErr := strconv.ParseFloat(strings.ReplaceAll(saved[1], ",", comma), 64)
		if wasErr == nil && nowErr == nil && math.Abs(was-now) <= tolerance*was {
			return true
		}
	}

	return false
}

// isConverted reports whether a cell is the stored text, read as a truth value, a formula, a date or a time.
func isConverted(stored, cell string) bool {
	switch {
	case cell == "TRUE" || cell == "FALSE":
		return strings.EqualFold(stored, cell)
	case strings.HasPrefix(stored, "="):
		return savedNumber.MatchString(cell)
	case !dateOrTime.MatchString(stored) || !dateOrTime.MatchString(cell) || !digits.MatchString(stored):
		return false
	}

	// A spreadsheet writes 1-Mar or Mar-01, but Mark2 is a name. Another date in the same form is an edit.
	isSaved := unicode.IsDigit(rune(cell[0])) || strings.Contains(cell, "-")
	hasOtherForm := digits.ReplaceAllString(stored, "0") != digits.ReplaceAllString(cell, "0") || len(stored) != len(cell)

	return isSaved && hasOtherForm
}
