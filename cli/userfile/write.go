package userfile

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/csv"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/merge"
	"tandem/internal/ndjson"
	"tandem/wire/api"
)

// guard is the prefix that keeps a spreadsheet from running an exported value as a formula.
//
// In a row with a guarded value, the group gets the prefix too. That marks the row, so that an import knows that its
// leading apostrophes are guards and not data. The group column is a good marker for three reasons: no earlier export
// has an apostrophe there, earlier releases reject such a row instead of misreading it, and the prefix survives when a
// spreadsheet saves the file again. All other rows stay plain CSV.
const guard = "'"

// MaxWorkbookUsers is how many users fit below the header of a sheet.
const MaxWorkbookUsers = codec.MaxSheetRows - 1

// Form is the file format of an export, with its options.
type Form struct {
	Format string
	Gzip   bool
	Raw    bool // write CSV and TSV without the apostrophes that keep spreadsheets from running formulas

	// The optional columns of a table. JSON and NDJSON have the users as they come.
	Attributes, Meta, Editable, Private bool
}

// FormOf returns the Form that a file name's extensions indicate. A format that is not empty overrides the extension.
func FormOf(name, format string, raw bool) Form {
	name, isGzip := strings.CutSuffix(strings.ToLower(name), ".gz")
	extension := strings.TrimPrefix(filepath.Ext(name), ".")
	if !slices.Contains([]string{CSV, TSV, XLSX}, extension) {
		extension = NDJSON
	}

	return Form{Format: cmp.Or(format, extension), Gzip: isGzip, Raw: raw}
}

// FormOfPart detects the format and compression of an unfinished export from its first bytes. Whatever it cannot detect
// is taken from form.
func FormOfPart(part io.ReaderAt, form Form) Form {
	start := make([]byte, len("id,"))
	if _, err := part.ReadAt(start, 0); err != nil {
		return form
	}

	unzipped, err := gzip.NewReader(io.NewSectionReader(part, 0, math.MaxInt64))
	form.Gzip = err == nil
	if form.Gzip {
		_, _ = io.ReadFull(unzipped, start) // if the pages so far are empty, this fails, and the format in form is kept
	}

	formats := map[string]string{"id,": CSV, "id\t": TSV, `{"i`: NDJSON, "[\n{": JSON}
	form.Format = cmp.Or(formats[string(start)], form.Format)

	return form
}

// Encoder returns the bytes to append to a file for its next page of users. Except in a workbook, the pages are
// independent of each other, so that an export can resume after any of them. It also returns the number of users
// whose attributes the file has no column for. The bytes are valid until its next call.
type Encoder func(users []jsontext.Value, isFirst, isLast bool) (page []byte, leftOut int, err error)

// NewEncoder returns an encoder for one file, which has the given number of users already.
func NewEncoder(form Form, written int) Encoder {
	var archive bytes.Buffer
	var lines []byte
	book := workbook{out: &archive, isEditable: form.Editable}

	return func(users []jsontext.Value, isFirst, isLast bool) (page []byte, leftOut int, err error) {
		var rows [][]string
		if form.Format != NDJSON && form.Format != JSON {
			rows, leftOut, err = toRows(form, users, isFirst)
		}

		switch {
		case err != nil:
		case form.Format == XLSX:
			err = writeWorkbook(&book, rows, isFirst, isLast)
			page = archive.Next(archive.Len())
		case form.Format == JSON:
			page = ArrayPage(users, written, isLast)
			written += len(users)
		case form.Format == NDJSON:
			lines = lines[:0]
			for _, text := range users {
				lines = append(append(lines, text...), '\n')
			}
			page = ndjson.Escape(lines)
		default:
			lines, err = encodeDelimited(lines[:0], form, rows)
			page = lines
		}

		if err == nil && form.Gzip {
			page, err = compress(page)
		}
		return page, leftOut, err
	}
}

// ArrayPage returns users as the next piece of a JSON array, one to a line. written is how many precede them.
func ArrayPage(users []jsontext.Value, written int, isLast bool) (page []byte) {
	for i, user := range users {
		separator := ",\n"
		if written+i == 0 {
			separator = "[\n"
		}
		page = append(append(page, separator...), ndjson.Escape(user)...)
	}

	switch {
	case !isLast:
		return page
	case written+len(users) == 0:
		return []byte("[]\n")
	}

	return append(page, "\n]\n"...)
}

// exportTitles returns the header of a table.
func exportTitles(form Form) []string {
	titles := slices.Clone(fields.Titles[:fields.Attributes])
	if form.Attributes {
		titles = append(titles, fields.Titles[fields.Attributes])
	}
	if form.Meta {
		titles = append(titles, fields.CreatedTitle, fields.UpdatedTitle)
	}
	if form.Editable {
		titles = append(titles, fields.BaseTitle)
	}
	if form.Private {
		titles = append(titles, fields.PrivateTitle)
	}

	return titles
}

// toRows returns users as rows, and how many of them lose their attributes. The first page starts with the header.
func toRows(form Form, users []jsontext.Value, isFirst bool) (rows [][]string, leftOut int, err error) {
	if isFirst {
		rows = append(rows, exportTitles(form))
	}

	for _, text := range users {
		var user api.User
		if err := json.Unmarshal(text, &user, jsontext.AllowDuplicateNames(true)); err != nil { // for speed
			return nil, 0, err
		}

		row := merge.Cells(user)[:fields.Attributes]
		if form.Attributes {
			row = append(row, string(user.Attributes)) // it starts with a brace, so it is never a formula
		} else if user.Attributes != nil {
			leftOut++
		}
		if form.Meta {
			row = append(row, user.Meta.Created, user.Meta.Updated)
		}
		if form.Editable {
			row = append(row, merge.BaseOf(user))
		}
		if form.Private {
			row = append(row, string(members.At(text, fields.MetaName, fields.PrivateName)))
		}
		rows = append(rows, row)
	}

	return rows, leftOut, nil
}

func encodeDelimited(page []byte, form Form, rows [][]string) ([]byte, error) {
	separator := byte(',')
	if form.Format == TSV {
		separator = '\t'
	}

	if form.Raw {
		out := bytes.NewBuffer(page)
		writer := csv.NewWriter(out)
		writer.Comma = rune(separator)
		err := writer.WriteAll(rows)
		return out.Bytes(), err
	}

	for _, row := range rows {
		if slices.ContainsFunc(row[:fields.Group], func(value string) bool { return needsGuard(value, false) }) {
			for field, value := range row {
				if field == fields.Group || needsGuard(value, true) {
					row[field] = guard + value
				}
			}
		}
		page = codec.AppendRow(page, row, separator)
	}

	return page, nil
}

// needsGuard reports whether a spreadsheet might run a value as a formula: the value starts with a sign such as =, or
// with a space or control character that the spreadsheet may skip. In a marked row, a value that starts with a guard
// needs one too.
func needsGuard(value string, inMarkedRow bool) bool {
	first, _ := utf8.DecodeRuneInString(value)
	mayRun := strings.ContainsRune("=+-@＝＋－＠", first) || unicode.IsSpace(first) || unicode.IsControl(first)
	return mayRun || (inMarkedRow && strings.HasPrefix(value, guard))
}

// workbook is the state of an export as xlsx.
type workbook struct {
	out        io.Writer
	writer     codec.SheetWriter
	rows       int
	isEditable bool
}

func writeWorkbook(book *workbook, rows [][]string, isFirst, isLast bool) (err error) {
	if isFirst {
		book.writer, err = codec.CreateWorkbook(book.out)
	}
	if err != nil {
		return err
	}

	// A spreadsheet may sort a header with the rows unless the row below it has a cell that is not text.
	numeric := -1
	if book.isEditable {
		numeric = fields.Group
	}

	for _, row := range rows {
		book.rows++
		if err := codec.WriteSheetRow(book.writer, book.rows, row, numeric); err != nil {
			return fmt.Errorf("user %q does not fit in a workbook: %w; export as CSV or NDJSON", row[fields.ID], err)
		}
	}

	if isLast {
		return codec.CloseWorkbook(book.writer)
	}
	return nil
}

// compress returns a page as one gzip member. Concatenated members form a valid gzip file.
func compress(page []byte) ([]byte, error) {
	var out bytes.Buffer
	writer := gzip.NewWriter(&out)
	if _, err := writer.Write(page); err != nil {
		return nil, err
	}
	err := writer.Close()

	return out.Bytes(), err
}
