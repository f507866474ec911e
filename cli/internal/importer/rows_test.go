package importer

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"tandem/cli/userfile"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/merge"
	"tandem/wire/api"
)

func TestMovedCellsAreToldFromEdits(t *testing.T) {
	t.Parallel()

	// Each character is a row's value, or a space if it has none. In held, x marks the rows that must not be written.
	for _, c := range []struct {
		name           string
		field          int
		was, now, held string
	}{
		{"deleted cell", fields.Email, "1234", "124 ", "..xx"},
		{"inserted cell", fields.Email, "1234", "1 23", ".xxx"},
		{"swap beside an edit", fields.Email, "1234", "4931", "x..x"},
		{"copy", fields.Email, "1234", "1134", ".x.."},
		{"edits, then a deleted cell", fields.Email, "123456", "89456 ", "xxxxxx"},
		{"shared address", fields.Email, "1123", "1113", "...."},
		{"filled and emptied", fields.Email, "1 3", " 23", "..."},
		{"sort", fields.Name, "3214", "1234", "x.x."},
		{"common name", fields.Name, "1123", "1113", "...."},
		{"fill", fields.Name, "123", "111", ".xx"},
		{"cleared column", fields.Email, "123", "   ", "xxx"},
		{"one new name for two users", fields.Name, "123", "929", "..."},
		{"cleared column", fields.Attributes, "12 2", "    ", "xx.x"},
		{"sort", fields.Group, "2121", "1122", "x..x"},
		{"sort of single users", fields.Group, "231", "123", "xxx"},
		{"exchange of shared values", fields.Group, "2211", "1122", "...."},
		{"deleted cell", fields.Group, "1122", "122 ", ".x.x"},
		{"sort that moves one value", fields.Group, "1211", "1112", ".x.x"},
		{"shared values and a new one", fields.Group, "21212121", "11112229", "........"},
		{"reassignments", fields.Group, "12312312", "21312332", "........"},
		{"swap", fields.Group, "123", "213", "..."},
		{"emptied cell beside an edit", fields.Group, "1122", "3 22", "...."},
		{"promotion", fields.Group, "12345", "23456", "....."},
		{"deleted cell", fields.Attributes, "  1 ", " 1  ", ".xx."},
		{"fill", fields.Attributes, "12  ", "1111", ".xxx"},
		{"edit, then a fill", fields.Attributes, "1 22", "9992", "xxx."},
		{"fill with a shared value", fields.Attributes, "11  ", "1111", "...."},
		{"new plan", fields.Attributes, "1122 ", "91929", "....."},
		{"changed plans", fields.Attributes, "123123", "231123", "......"},
	} {
		text := "id,name,email,group,attributes,meta.base\n"
		for i := range c.was {
			cells := merge.Cells(userWith(c.field, c.now[i]))
			if c.now[i] == ' ' {
				cells[c.field] = ""
			}
			text += strings.Join(cells, ",") + "," + merge.BaseOf(userWith(c.field, c.was[i])) + "\n"
		}

		next, err := userfile.Open(strings.NewReader(text), userfile.Options{Note: func(string) {}})
		if err != nil {
			t.Fatal(err)
		}
		held := bytes.Repeat([]byte("."), len(c.was))
		for _, line := range movedLines(t, next, len(c.was)) {
			held[line-2] = 'x'
		}
		if string(held) != c.held {
			t.Errorf("%s, %s: got %s, want %s", fields.Names[c.field], c.name, held, c.held)
		}
	}
}

func userWith(field int, digit byte) api.User {
	user := api.User{ID: "a"}
	switch {
	case digit == ' ':
	case field == fields.Name:
		user.Name = string(digit)
	case field == fields.Email:
		user.Email = string(digit)
	case field == fields.Group:
		user.Group = int64(digit)
	default:
		user.Attributes = fmt.Appendf(nil, `{"k":%c}`, digit)
	}
	return user
}

func movedLines(t *testing.T, next userfile.Reader, rows int) (lines []int) {
	t.Helper()
	next = compareRows(next, t.TempDir())
	for range rows {
		record, err := next()
		if err != nil {
			t.Fatal(err)
		}
		if record.Change.Moved != "" {
			lines = append(lines, record.Line)
		}
	}
	if _, err := next(); err != io.EOF {
		t.Fatalf("got %v after the last row", err)
	}
	return lines
}

func TestASwapIsFoundAmongMoreEditsThanFitInMemory(t *testing.T) {
	t.Parallel()
	const rows = merge.EditsPerPass + 2

	var line uint64
	got := movedLines(t, func() (userfile.Record, error) {
		line++
		sums := []merge.Sums{fields.Name: {Was: line, Now: line + rows}}
		switch line {
		case 1, rows:
			sums[fields.Name].Now = rows + 1 - line
		case rows + 1:
			return userfile.Record{}, io.EOF
		}
		change := merge.Change{Base: "b", Sums: sums, Fields: fields.Set{fields.Name: true}}
		return userfile.Record{Line: int(line), Change: change}, nil
	}, rows)

	if !slices.Equal(got, []int{1, rows}) {
		t.Errorf("got %d lines, want the first and the last", len(got))
	}
}
