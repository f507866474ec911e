package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/mattn/go-runewidth"

	"tandem/cli/internal/command"
	"tandem/cli/progress"
	"tandem/cli/userfile"
	"tandem/client/httpapi"
	"tandem/internal/ndjson"
	"tandem/wire/api"
)

// maxAlignedWidth limits a column's width, in terminal cells. A wider value shifts the rest of its own row instead, so
// that one name of 16 KiB does not pad every other row.
const maxAlignedWidth = 60

// printUser prints a user and its ETag as a table or as JSON. private is the result of privateKeysToList.
func printUser(out io.Writer, flags *userCommands, user httpapi.TaggedUser, private []string) error {
	user.ETag = command.BareTag(user.ETag)
	if flags.Output == "json" {
		var text bytes.Buffer
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(user); err != nil {
			return err
		}

		users := []jsontext.Value{bytes.TrimSpace(text.Bytes())}
		userfile.AddPrivateKeys(users, private)
		_, err := fmt.Fprintf(out, "%s\n", ndjson.Escape(users[0]))
		return err
	}

	const etagColumn = 4 // after the group
	rows := userRows([]api.User{user.User}, userColumns("", flags.Meta, user.Attributes != nil), true)
	rows[0] = slices.Insert(rows[0], etagColumn, "ETAG")
	rows[1] = slices.Insert(rows[1], etagColumn, printable(user.ETag))
	_, err := io.WriteString(out, alignRows(rows, columnWidths(nil, rows)))

	return err
}

// encodeUsers returns the JSON of each user. Of the four fields, it has only those that are among the columns.
func encodeUsers(users []api.User, columns []api.Column) []jsontext.Value {
	texts := make([]jsontext.Value, len(users))
	for i, u := range users {
		shown := struct {
			httpapi.Fields
			Meta api.Meta `json:"meta,omitzero"`
		}{httpapi.Fields{Attributes: u.Attributes}, u.Meta}

		for _, column := range columns {
			switch column.Name {
			case "id":
				shown.ID = &u.ID
			case "name":
				shown.Name = &u.Name
			case "email":
				shown.Email = &u.Email
			case "group":
				shown.Group = &u.Group
			}
		}
		texts[i], _ = jsonv2.Marshal(&shown) // it was decoded from valid JSON
	}

	return texts
}

// userColumns returns the columns of a table of users, for a list of fields that may be empty.
func userColumns(fields string, times, attributes bool) []api.Column {
	fields = cmp.Or(fields, "id,name,email,group")
	if times {
		fields += ",created,updated"
	}
	if attributes {
		fields += ",attributes"
	}

	return api.ColumnsOf(fields)
}

// userRows returns the cells of a table of users.
func userRows(users []api.User, columns []api.Column, withHeader bool) [][]string {
	rows := make([][]string, 1+len(users))
	rows[0] = columnTitles(columns)
	for _, column := range columns {
		for i := range users {
			rows[1+i] = append(rows[1+i], printable(userCell(&users[i], column)))
		}
	}

	if withHeader {
		return rows
	}
	return rows[1:]
}

func columnTitles(columns []api.Column) (titles []string) {
	for _, column := range columns {
		title := strings.ToUpper(strings.TrimPrefix(column.Name, "attributes."))
		titles = append(titles, progress.Printable(title))
	}

	return titles
}

// userCell returns a user's value in a column. A dash stands for an optional value that is absent.
func userCell(u *api.User, column api.Column) string {
	value := u.Attributes
	switch column.Name {
	case "id":
		return u.ID
	case "name":
		return u.Name
	case "email":
		return u.Email
	case "group":
		return strconv.FormatInt(u.Group, 10)
	case "created":
		return cmp.Or(u.Meta.Created, "-")
	case "updated":
		return cmp.Or(u.Meta.Updated, "-")
	case "meta":
		value, _ = jsonv2.Marshal(u.Meta) // strings cannot fail
	}

	for _, key := range column.Keys {
		var members map[string]jsontext.Value
		_ = jsonv2.Unmarshal(value, &members) // anything but an object has no members
		value = members[key]
	}
	if text, err := jsontext.AppendUnquote(nil, value); err == nil {
		return string(text)
	}

	return cmp.Or(string(value), "-")
}

func printable(text string) string { return progress.Printable(text) }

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

// outputFlags choose the form of a command's result.
type outputFlags struct {
	Output string `help:"Output format: table or json." default:"table" enum:"table,json" short:"o"`
}

// printer writes the output of "tandem nodes" and "tandem index".
type printer struct {
	command.Streams
	isJSON bool
}

// printResult writes text and then advice to standard output. If p.isJSON is set, it instead writes value there as one
// line of JSON, and advice to standard error.
func printResult(p printer, value any, text, advice string) error {
	if !p.isJSON {
		_, err := io.WriteString(p.Out, command.PrintableLines(text+advice))
		return err
	}

	err := json.NewEncoder(ndjson.Writer{To: p.Out}).Encode(value)
	_, _ = io.WriteString(p.Log, command.PrintableLines(advice)) // there is nowhere else to report a failure

	return err
}
