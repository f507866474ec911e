package userfile

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"tandem/cli/moment"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/internal/shell"
)

// Trying all types costs far more than a conversion, so only the first records and a sample of the rest are tried.
const (
	triedFirst = 200
	triedEvery = 1999

	maxTriedColumns = 200
)

// typeGuess is a type, with the value of --date-order or --decimal that a column may need for it.
type typeGuess struct{ kind, flag, value string }

// typeGuesses has the preferred ones first.
var typeGuesses = []typeGuess{
	{kind: fields.Boolean},
	{kind: fields.Time}, {fields.Time, "--date-order", moment.DayFirst}, {fields.Time, "--date-order", moment.MonthFirst},
	{kind: fields.Number}, {fields.Number, "--decimal", fields.Point}, {fields.Number, "--decimal", fields.Comma},
	{kind: fields.JSON}, {kind: fields.Numbers}, {kind: fields.Booleans}, {kind: fields.Array},
}

// Digits can mean anything, so the title of their column decides.
var (
	booleanTitle = regexp.MustCompile(`^([Ii]s|[Hh]as|[Cc]an)[ _A-Z]|(?i:active|admin|[^e]ed)$`)
	timeTitle    = regexp.MustCompile(`(At|[ _]at)$|(?i:time|date|seen|login|created|expir)`)
	codeTitle    = regexp.MustCompile(`I[Dd]$|(?i:(\b|_)(u?id|no|tel|cell|pin|ssn|plz)$|zip|postal|code|phone|mobile|fax|` +
		`number$|card|name|pass|token|version)`)

	codeText     = regexp.MustCompile(`^(\+|0\d|\d{16})`)
	sortableTime = regexp.MustCompile(`^"\d{4}-\d\d-\d\d(T[\d:.]+(Z|\+00:00))?"$`)
)

// columnTypes is what the attributes of a file have looked like so far.
type columnTypes struct {
	records int
	guesses map[string][]typeGuess // by title: those that fit every value
	absent  []string               // the titles in --type that no record has had
}

// tryTypes drops the guesses that a record contradicts. It fails if a table lacks a column that has a type.
func tryTypes(r reading, c *columnTypes, e *entry) error {
	if c.records == 0 {
		c.guesses, c.absent = map[string][]typeGuess{}, slices.Clone(e.layout.AbsentTypes)
	}
	isPresent := func(title string) bool { return !slices.Contains(e.layout.AbsentTypes, title) }
	c.absent = slices.DeleteFunc(c.absent, isPresent)
	if len(c.absent) > 0 && e.Original == nil {
		return fmt.Errorf("--type: the table has no column %.40q", c.absent[0])
	}

	c.records++
	if c.records > triedFirst && c.records%triedEvery != 0 {
		return nil
	}

	if title := fields.UnreadCreated(&e.user, e.layout); title != "" && unnoted(r, noteCreated, title) != nil {
		r.Note(fmt.Sprintf(noteCreated, title, shell.Word("created="+title)))
	}

	for column, kind := range e.layout.Types {
		if kind == fields.Array {
			noteElements(r, e.Line, e.all[column])
		}
	}

	for _, member := range fields.Untyped(&e.user) {
		guesses, isKnown := c.guesses[member.Name]
		if sortableTime.Match(member.Value) || (!isKnown && len(c.guesses) == maxTriedColumns) {
			continue
		}
		if !isKnown {
			guesses = typeGuesses
		}

		var fitting []typeGuess
		for _, guess := range guesses {
			rules := fields.Rules{Decimal: guess.value, DateOrder: guess.value}
			if guess.flag == "" {
				rules = r.rules
			}
			_, _, err := fields.Cast(member.Value, guess.kind, rules)
			if err == nil && isEvident(guess.kind, member.Name, member.Value) {
				fitting = append(fitting, guess)
			}
		}
		c.guesses[member.Name] = fitting
	}

	return nil
}

// noteElements says so if the type array turns what may be PostgreSQL's numbers or booleans into strings.
func noteElements(r reading, line int, column members.Member) {
	for _, kind := range []string{fields.Numbers, fields.Booleans} {
		cast, _, _ := fields.Cast(column.Value, kind, r.rules)
		hasElements := strings.Trim(string(cast), "[],nul") != ""
		if hasElements && bytes.HasPrefix(column.Value, []byte(`"{`)) && unnoted(r, "elements", column.Name) != nil {
			r.Note(fmt.Sprintf("line %d: the elements of %.40q become strings; if they are %s, use --type %s", line,
				column.Name, kind, shell.Word(column.Name+"="+kind)))
		}
	}
}

// isEvident reports whether a value that can have a type is also meant to.
func isEvident(kind, title string, value jsontext.Value) bool {
	text := members.Text(value)
	isDigits := strings.Trim(text, "0123456789.") == "" && strings.Count(text, ".") < 2

	switch kind {
	case fields.Boolean:
		isPostgres := text == "t" || text == "f"
		return (!isDigits && len(text) > 1) || isPostgres || booleanTitle.MatchString(title)
	case fields.Time:
		isNumber := isDigits || (value.Kind() == '{' && !fields.IsMongoDate(value))
		return !isNumber || timeTitle.MatchString(title)
	case fields.Number:
		return !codeText.MatchString(text) && !codeTitle.MatchString(title)
	case fields.Numbers:
		return strings.HasPrefix(text, "{") && !codeTitle.MatchString(title)
	case fields.Booleans:
		return strings.HasPrefix(text, "{") && strings.Trim(text, "{},tfNUL") == ""
	}

	return value.Kind() == '"' && strings.ContainsAny(text[:1], "[{")
}

// noteTypes gives the flags for the attributes that clearly have a type.
func noteTypes(r reading, c columnTypes) {
	for _, title := range c.absent {
		r.Note(fmt.Sprintf("--type %.40q had no effect: no top-level field has that name", title))
	}

	var flags []string
	needed := map[string]string{} // the values of further flags
	for _, title := range slices.Sorted(maps.Keys(c.guesses)) {
		guesses := c.guesses[title]
		isMatched := r.Match == title || r.Match == "attributes."+title // only strings are
		if len(guesses) == 0 || isMatched {
			continue
		}

		best := guesses[0]
		flags = append(flags, "--type "+shell.Word(title+"="+best.kind))
		isOpen := len(guesses) > 1 && guesses[1].flag == best.flag
		if !isOpen {
			needed[best.flag] = best.value
		} else if needed[best.flag] == "" {
			needed[best.flag] = "(" + best.value + " or " + guesses[1].value + ")"
		}
	}
	delete(needed, "")
	for _, flag := range slices.Sorted(maps.Keys(needed)) {
		flags = append(flags, flag+" "+needed[flag])
	}

	if flags != nil {
		r.Note("some attributes seem to have a type, but are stored as written, so filters can misjudge them; to " +
			"convert them, add " + strings.Join(flags, " "))
	}
}
