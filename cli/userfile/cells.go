package userfile

import (
	"encoding/json/jsontext"
	"slices"
	"strings"
	"unicode"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/merge"
)

// readCells returns a row's trimmed cells with their titles. It removes the apostrophes that an export adds to keep
// spreadsheets from running formulas.
func readCells(r reading, t *table, line int, cells []codec.Cell) []members.Member {
	// Auth0 puts an apostrophe before every text. No email and none of its ids starts with one.
	isAuth0ID := func(cell codec.Cell) bool {
		return strings.HasPrefix(cell.Text, guard) && fields.ProviderID.MatchString(cell.Text[len(guard):])
	}
	if !t.guardsAll && !t.mayBeExport && t.Columns[fields.Base] < 0 {
		email, isGuarded := strings.CutPrefix(cellOf(t.header, cells, fields.Email), guard)
		t.guardsAll = isGuarded && !needsGuard(email, true) || r.From == "auth0" || slices.ContainsFunc(cells, isAuth0ID)
	}

	size := 0
	for _, cell := range cells {
		size += len(cell.Text) + len(`""`)
	}
	quoted := make([]byte, 0, size) // one allocation for all values

	all := make([]members.Member, t.named)
	for column, cell := range cells[:t.named] {
		if text, found := strings.CutPrefix(cell.Text, guard); found {
			isGuard, doubt := judgeGuard(t, cells, column, needsGuard(text, true))
			if isGuard {
				cell.Text = text
			}
			if doubt != "" {
				note(r, doubt, line, titleOf(t.header, column))
			}
		}
		quoted, _ = jsontext.AppendQuote(quoted[len(quoted):], cell.Text) // fails only on invalid UTF-8
		all[column] = members.Member{Name: titleOf(t.header, column), Value: slices.Clip(quoted)}
	}

	return all
}

// cellOf returns the text of a field's cell, or "" if the table has no such column.
func cellOf(h header, cells []codec.Cell, field int) string {
	if h.Columns[field] < 0 {
		return ""
	}
	return cells[h.Columns[field]].Text
}

// judgeGuard reports whether the apostrophe at the start of a cell only escapes it. If that is not certain, doubt is
// the format of a note with the line and the title. wasNeeded is whether an export would escape the rest of the cell.
func judgeGuard(t *table, cells []codec.Cell, column int, wasNeeded bool) (isGuard bool, doubt string) {
	text, base := cells[column].Text, cellOf(t.header, cells, fields.Base)
	field := slices.Index(t.Columns[:fields.Created], column)
	isMarked := strings.HasPrefix(cellOf(t.header, cells, fields.Group), guard)

	switch {
	case field >= 0 && merge.IsAsExported(base, field, text):
		return false, ""
	case field == fields.ID, field == fields.Group, isMarked && wasNeeded:
		return true, ""
	// Without the mark, a row of an export may be from --raw or from a release that wrote no guards.
	case t.guardsAll, !t.mayBeExport && isMarked && base == "", wasNeeded && (base != "" || !t.mayBeExport):
		return true, "line %d: removed the apostrophe before the value of %.40q, and before later values like it"
	case wasNeeded:
		return false, "line %d: kept the apostrophe before the value of %.40q, and before later values like it; if it " +
			"only guards a formula, remove it, or put one before the row's group again"
	}

	return false, "line %d: kept the apostrophe at the start of %.40q as text, and in later values like it"
}

// trimCells returns a row's cells without their padding.
func trimCells(r reading, h header, line int, cells []codec.Cell) []codec.Cell {
	if len(cells) > h.named && !codec.IsBlank(cells[h.named:]) {
		note(r, "line %d: ignoring values in columns without a title", line)
	}

	cells = slices.Clone(cells) // a former id is derived from the padded ones
	for column, cell := range cells[:h.named] {
		trimmed := strings.TrimSpace(cell.Text)
		if trimmed == cell.Text || strings.HasPrefix(cell.Text, guard) {
			continue
		}

		field := slices.Index(h.Columns[:fields.Base], column)
		what, shown := "", cell.Text
		if field < 0 || strings.HasPrefix(trimmed, "{") { // an attribute may be private
			what, shown = "the value of ", titleOf(h, column)
		}

		switch {
		case field >= fields.Group: // spaces mean nothing around a number, JSON or a time
		case field < 0 && !r.Attributes:
		case field >= 0 && merge.IsAsExported(cellOf(h, cells, fields.Base), field, cell.Text):
			continue // a spreadsheet drops the quotes that protect the spaces
		case cell.Quoted || h.mayBeExport && strings.TrimLeftFunc(cell.Text, unicode.IsSpace) == cell.Text:
			if field != fields.Email || what != "" {
				note(r, noteSpacesKept, line, what, shown)
			} else if !strings.ContainsFunc(shown, isInvisible) { // or else cleanEmail removes them
				note(r, noteEmailSpaces, line, shown)
			}
			continue
		default:
			note(r, "line %d: removed the spaces around %s%.60q, and around any later values like it; "+
				"put a value in quotes to keep its spaces", line, what, strings.TrimSpace(shown))
		}
		cells[column].Text = trimmed
	}

	return cells
}
