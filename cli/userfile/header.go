package userfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/merge"
	"tandem/cli/userfile/systems"
)

const (
	maxTitleRows  = 100 // max rows above the header
	maxNamesShown = 20  // max column or field names in one message
)

// candidate is a row that may be the header.
type candidate struct {
	line   int
	titles []string
}

// header describes the columns of a table.
type header struct {
	candidate
	*fields.Layout
	named int // the number of columns, without trailing ones that have no title

	// mayBeExport is set if the titles are those that "tandem export" writes. The import then keeps unquoted
	// trailing spaces, which earlier releases exported, and does not reject a row that looks like a row of totals.
	mayBeExport bool
}

// findHeader returns the first candidate that has all required columns, and its index. If two of its columns match the
// same field, findHeader also returns an error. If no candidate has all columns, it returns -1 and an error.
func findHeader(candidates []candidate, rules fields.Rules) (header, int, error) {
	var closest candidate
	var missing []string
	var guessed header // the first with all columns under other titles; it may be a letterhead, as "Contact name" is
	guessedAt := -1

	for i, row := range candidates {
		layout := fields.Match(row.titles, rules)
		absent := fields.Missing(layout, rules)
		if len(absent) == 0 && (slices.Max(layout.Columns[:]) >= 0 || layout.CanMatch) {
			h := headerOf(row, layout)
			isBest := guessedAt < 0 || (layout.Err == nil && isLaterHeader(guessed, h))
			if isBest && !isGuessed(h) {
				return h, i, layout.Err
			}
			if guessedAt < 0 {
				guessed, guessedAt = h, i
			}
		}

		if i == 0 || cmp.Or(len(absent)-len(missing), len(closest.titles)-len(row.titles)) < 0 {
			closest, missing = row, absent
		}
	}

	if guessedAt >= 0 {
		return guessed, guessedAt, guessed.Err
	}
	if i := slices.IndexFunc(candidates, hasBase); i >= 0 && !slices.ContainsFunc(candidates, hasBaseTitle) {
		return header{}, -1, fmt.Errorf("line %d is an exported user, but has no header above it; if that was sorted "+
			"among the rows, move it back to the top", candidates[i].line)
	}

	advice := ""
	if slices.Contains(missing, fields.Titles[fields.Group]) {
		advice += "; " + fields.GroupAdvice
	}
	if slices.Contains(missing, fields.CreatedTitle) {
		advice += "; " + fields.CreatedAdvice
	}

	if from := systems.Recognize(closest.titles); from != "" && from != rules.From {
		advice += "; " + fmt.Sprintf(noteSystem, from)
	}

	found := fmt.Sprintf("%.40q", closest.titles[:min(len(closest.titles), maxNamesShown)])
	if slices.Max(fields.Match(closest.titles, rules).Columns[:]) < 0 && slices.ContainsFunc(closest.titles, isData) {
		found = "what looks like data"
	}

	return header{}, -1, fmt.Errorf("expected a header with the columns name, email, group and optionally id, but "+
		"line %d has %s and lacks %q; if a column has another title, use --map, as in --map 'name=Full name' or "+
		"--map name=first+last, or --map FIELD= if there is none; --columns names those of a file without a header%s",
		closest.line, found, missing, advice)
}

// isData reports whether a cell is unlike a title. A row that has one may also have a secret.
func isData(cell string) bool { return strings.ContainsAny(cell, "@$0123456789") }

// isLaterHeader reports whether a header that was found below another is one. Where an id is the only required column,
// a user with the value "id" must not pass for a header, so it needs another previous title, or a name and an email.
func isLaterHeader(previous, h header) bool {
	shared := 0
	for _, title := range h.titles {
		if shared < 2 && title != "" && fields.IsAmong(previous.titles, title) {
			shared++
		}
	}

	return shared >= 2 || min(h.Columns[fields.Name], h.Columns[fields.Email]) >= 0
}

// headerOf returns the header for a row that has the required columns.
func headerOf(row candidate, layout *fields.Layout) header {
	columns := layout.Columns
	h := header{candidate: row, Layout: layout, named: len(row.titles)}
	for strings.TrimSpace(row.titles[h.named-1]) == "" && !slices.Contains(columns[:], h.named-1) {
		h.named--
	}

	form := Form{Attributes: columns[fields.Attributes] >= 0, Meta: columns[fields.Created] >= 0,
		Editable: columns[fields.Base] >= 0, Private: slices.Contains(row.titles, fields.PrivateTitle)}
	h.mayBeExport = slices.Equal(row.titles, exportTitles(form))

	return h
}

// titleOf returns the name of a column in notes, and its key among the attributes.
func titleOf(h header, column int) string {
	if title := strings.TrimSpace(h.titles[column]); title != "" {
		return title
	}
	return fmt.Sprint("column ", column+1)
}

// isGuessed reports whether the name or the email has another title than its own.
func isGuessed(h header) bool { return h.Guessed != [fields.Group]string{} }

func hasBase(row candidate) bool { return slices.ContainsFunc(row.titles, merge.IsBase) }

func hasBaseTitle(row candidate) bool { return fields.IsAmong(row.titles, fields.BaseTitle) }

// firstUserLine returns the line from which a table is read, and notes what that skips. The line is above the header
// if a spreadsheet has sorted that of an export among the rows.
func firstUserLine(r reading, h header, candidates []candidate) int {
	isExport := h.mayBeExport || h.Columns[fields.Base] >= 0

	for _, row := range candidates {
		if row.line >= h.line {
			break
		}
		if hasBase(row) || (isExport && isWholeUser(h, row.titles)) {
			note(r, "found the header on line %d, as if it was sorted among the users, which are read from line %d on",
				h.line, row.line)
			return row.line
		}
	}

	if h.line > 1 {
		note(r, "found the header on line %d, and skipped the lines above it", h.line)
	}
	return h.line + 1
}

// isWholeUser reports whether a row has a name or an email, and a number as its group, unlike a title above a table.
func isWholeUser(h header, row []string) bool {
	var cells [fields.Attributes]string
	for field, column := range h.Columns[:fields.Attributes] {
		if column >= 0 && column < len(row) {
			cells[field] = row[column]
		}
	}
	_, err := fields.ParseInteger(strings.TrimPrefix(cells[fields.Group], guard), "")

	return err == nil && cells[fields.Name]+cells[fields.Email] != ""
}

// noteLaterHeader reports a header that replaces the previous one for the rows below it.
func noteLaterHeader(r reading, previous, h header, line int) {
	if line == previous.line { // firstUserLine has reported it
		return
	}
	if slices.Equal(previous.titles, h.titles) {
		note(r, "line %d: skipped a repeated header", line)
		return
	}

	note(r, "line %d: found another header, which applies to the rows below it", line)
}
