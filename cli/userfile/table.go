package userfile

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/merge"
)

// table is the state of reading the rows of a CSV file or a sheet.
type table struct {
	header
	sum int64 // sum of the group values so far, to recognize a row of totals

	guardsAll bool // every text has an apostrophe before it
}

var totalLabel = regexp.MustCompile(`(?i)^(grand |sub)?(totals?|sum|summe|gesamt|totale|totaal):?$`)

var errTotals = errors.New("this is a row of totals, not a user")

var errOtherTable = errors.New("this is the header of another table, which lacks the columns of users; put the users " +
	"in a file of their own")

// startsOtherTable reports whether a row that is neither a user nor their header repeats the title of the ids.
func startsOtherTable(h header, cells []codec.Cell) bool {
	column := h.Columns[fields.ID]
	return column >= 0 && h.Columns[fields.Email] >= 0 && cells[column].Text == h.titles[column]
}

// isUser reports whether a row cannot be a header, because it has an email address, a base, or a number as its group.
func isUser(t table, cells []codec.Cell) bool {
	group := cellOf(t.header, cells, fields.Group)
	isNumber := strings.ContainsAny(group, "0123456789") && !strings.ContainsFunc(group, unicode.IsLetter)

	return isNumber || strings.Contains(cellOf(t.header, cells, fields.Email), "@") ||
		merge.IsBase(cellOf(t.header, cells, fields.Base))
}

// rowEntry converts a row. all is the result of readCells for it.
func rowEntry(r reading, t *table, line int, cells []codec.Cell, all []members.Member) entry {
	e := entry{Record: Record{Line: line}, all: all, layout: t.Layout, user: fields.Convert(all, t.Layout, r.rules, true)}
	user := &e.user
	group, _ := strconv.ParseInt(string(user.Values[fields.Group]), 10, 64)
	if !user.Filled[fields.Group] {
		group = 0
	}

	mayBeRemark := user.Text[fields.Email] == "" && !user.LacksGroup && !fields.IsPartial(t.Layout, r.rules)
	if mayBeRemark && user.Invalid == nil {
		isTotal := totalLabel.MatchString(user.Text[fields.ID] + user.Text[fields.Name])
		isBare := user.Text[fields.Name]+user.Created == "" && user.Values[fields.Attributes] == nil
		if isTotal && group == t.sum && group != 0 && !t.mayBeExport {
			user.Invalid = errTotals
		} else if r.From != "" && (isTotal || isBare) {
			user.Invalid = errors.New("this is a title or a row of totals, not an account")
		} else if isTotal {
			note(r, "line %d is imported, but may be a row of totals: %.40q", line, user.Text)
		}
	}
	t.sum += group

	// If a title was sorted away with its column, that column would pass for a removed one, and lose its edits.
	for field, title := range fields.Titles[:fields.Created] {
		_, isMapped := r.rules.Mapping[field]
		isMissing := user.Base != "" && t.Columns[field] < 0 && !isMapped
		if isMissing && slices.ContainsFunc(cells, func(cell codec.Cell) bool { return cell.Text == title }) {
			user.Invalid = fmt.Errorf("the title %q is in this row, as after sorting only some columns, so its column "+
				"is not read in any row", title)
		}
	}

	if hadDerivedID(user) {
		e.FormerID = hashID(line, idSeed(t.Columns, cells))
	}

	return e
}

// idSeed returns the text from which a row's former id is derived: its untrimmed fields as JSON, in the file's order.
func idSeed(columns fields.Columns, cells []codec.Cell) []byte {
	order := []int{fields.Name, fields.Email, fields.Group}
	order = slices.DeleteFunc(order, func(field int) bool { return columns[field] < 0 })
	slices.SortFunc(order, func(a, b int) int { return columns[a] - columns[b] })

	text := []byte{'{'}
	for _, field := range order {
		value := cells[columns[field]].Text
		text = append(strconv.AppendQuote(text, fields.Names[field]), ':')
		if group, err := strconv.ParseInt(value, 10, 64); field == fields.Group && err == nil {
			text = strconv.AppendInt(text, group, 10)
		} else {
			text, _ = jsontext.AppendQuote(text, value)
		}
		text = append(text, ',')
	}
	text[len(text)-1] = '}'

	return text
}
