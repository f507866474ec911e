package fields

import (
	"encoding/json/jsontext"
	"slices"
	"strings"

	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
)

// withoutNulls returns a row of a database with empty cells where its tool has spelled out NULL. A person may be called
// so; only the spelling of the system's own tool, or an escape, empties a name.
func withoutNulls(user *Object, row []members.Member, l *Layout) []members.Member {
	empty := jsontext.Value(`""`)
	for i, cell := range row {
		if !isNull(cell.Value) {
			continue
		}
		isWord := !slices.Contains(cell.Value, '\\')
		if isWord && l.hasName[i] && members.Text(cell.Value) != l.System.Null {
			continue
		}

		if user.Placeholder == "" {
			user.Placeholder = members.Text(cell.Value)
			row = slices.Clone(row) // a derived id depends on the cells as they were written
		}
		row[i].Value = empty
	}

	return row
}

// isNull reports whether a value is a text with which databases write NULL.
func isNull(value jsontext.Value) bool {
	return string(value) == `"NULL"` || string(value) == `"null"` || string(value) == `"\\N"`
}

// withoutTexts returns a copy of a record with no value in place of certain texts.
func withoutTexts(record []members.Member, texts []string, isRow bool) []members.Member {
	empty := jsontext.Value("null")
	if isRow {
		empty = jsontext.Value(`""`)
	}

	record = slices.Clone(record)
	for i, member := range record {
		if slices.Contains(texts, members.Text(member.Value)) {
			record[i].Value = empty
		}
	}

	return record
}

// dropPlaceholders empties an account's email and creation time if they only stand for one.
func dropPlaceholders(user *Object) {
	for _, field := range []int{Email, Created} {
		if text := members.Text(user.Values[field]); text != "" && systems.IsPlaceholder(text) {
			user.Placeholder = text
			user.Values[field], user.Filled[field] = jsontext.Value(`""`), false
		}
	}
}

// dropScrambledEmail empties what a system has left of a deleted account's email.
func dropScrambledEmail(user *Object, l *Layout) {
	isScrambled := l.System.ScramblesDeleted && user.Origin.IsBlocked && !strings.Contains(user.Text[Email], "@")
	if isScrambled && l.wanted[Email] == Titles[Email] {
		user.Values[Email], user.Filled[Email] = jsontext.Value(`""`), false
		user.Text[Email] = ""
	}
}

// nameColumns reports for each column whether it may have a person's name. keys are the normalized titles.
func nameColumns(keys []string, sources []source) []bool {
	hasName := make([]bool, len(keys))
	for i, key := range keys {
		hasName[i] = strings.Contains(key, "name")
	}
	for _, p := range slices.Concat(sources...) {
		if p.column >= 0 && len(p.path) == 0 {
			hasName[p.column] = true
		}
	}

	return hasName
}
