package cli

import (
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"

	jsonv2 "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/mattn/go-runewidth"

	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/gateway/api"
)

// maxAlignedWidth limits a column's width, in terminal cells. A wider value shifts the rest of its own row instead, so
// that one name of 16 KiB does not pad every other row.
const maxAlignedWidth = 60

// printUser prints a user and its ETag as a table or as JSON.
func printUser(out io.Writer, flags *userCommands, user httpapi.TaggedUser) error {
	user.ETag = bareTag(user.ETag)
	if flags.Output == "json" {
		encoder := json.NewEncoder(out)
		encoder.SetEscapeHTML(false)
		return encoder.Encode(user)
	}

	rows := userRows([]api.User{user.User}, userColumns{times: flags.Meta, attributes: user.Attributes != nil}, true)
	rows[0] = slices.Insert(rows[0], len(userTitles), "ETAG")
	rows[1] = slices.Insert(rows[1], len(userTitles), printable(user.ETag))
	_, err := io.WriteString(out, alignRows(rows, columnWidths(nil, rows)))

	return err
}

// encodeUsers returns the JSON of each user.
func encodeUsers(users []api.User) []jsontext.Value {
	texts := make([]jsontext.Value, len(users))
	for i := range users {
		texts[i], _ = jsonv2.Marshal(&users[i]) // it was decoded from valid JSON
	}

	return texts
}

// userTitles are the columns that every table of users starts with.
var userTitles = [...]string{"ID", "NAME", "EMAIL", "GROUP"}

// userColumns are the optional columns of a table of users.
type userColumns struct{ times, attributes bool }

// userRows returns the cells of a table of users.
func userRows(users []api.User, columns userColumns, withHeader bool) [][]string {
	var rows [][]string
	if withHeader {
		rows = append(rows, userRow(userTitles, columns, "CREATED", "UPDATED", "ATTRIBUTES"))
	}

	for _, u := range users {
		cells := [...]string{u.ID, u.Name, u.Email, strconv.FormatInt(u.Group, 10)}
		row := userRow(cells, columns, u.Meta.Created, u.Meta.Updated, string(u.Attributes))
		for i, cell := range row {
			row[i] = printable(cell)
		}
		rows = append(rows, row)
	}

	return rows
}

// userRow returns the cells of a row. A dash stands for an optional value that is absent.
func userRow(cells [len(userTitles)]string, columns userColumns, created, updated, attributes string) []string {
	row := cells[:]
	if columns.times {
		row = append(row, cmp.Or(created, "-"), cmp.Or(updated, "-"))
	}
	if columns.attributes {
		row = append(row, cmp.Or(attributes, "-"))
	}

	return row
}

func printable(text string) string { return progress.Printable(text) }

// printableLines is progress.Printable for a text whose line breaks are meant.
func printableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = progress.Printable(line)
	}

	return strings.Join(lines, "\n")
}

// columnWidths returns a copy of the column widths, in terminal cells, widened to fit rows. widths is nil at first.
func columnWidths(widths []int, rows [][]string) []int {
	widths = slices.Clone(widths)

	for _, row := range rows {
		if widths == nil {
			widths = make([]int, len(row))
		}
		for i, cell := range row {
			if width := runewidth.StringWidth(cell); width <= maxAlignedWidth {
				widths[i] = max(widths[i], width)
			}
		}
	}

	return widths
}

// alignRows returns rows as lines with aligned columns. text/tabwriter would misalign wide characters, because it
// counts every character as one terminal cell.
func alignRows(rows [][]string, widths []int) string {
	var lines strings.Builder

	for _, row := range rows {
		last := len(row) - 1
		for i, cell := range row[:last] {
			lines.WriteString(runewidth.FillRight(cell, widths[i]) + "  ")
		}
		lines.WriteString(row[last] + "\n")
	}

	return lines.String()
}

// agreeing returns a number and the words that agree with it: "1 was", "2 were".
func agreeing(n int64, one, several string) string {
	if n == 1 {
		return "1 " + one
	}

	return strconv.FormatInt(n, 10) + " " + several
}
