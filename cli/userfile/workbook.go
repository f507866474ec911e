package userfile

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
)

// openWorkbook returns a reader of the sheet that --sheet names, or else of the only visible sheet whose header has the
// columns of a user.
func openWorkbook(r reading, in io.Reader) (entryReader, error) {
	book, err := codec.OpenWorkbook(in, r.TempDir)
	if err != nil {
		return nil, err
	}

	sheets := book.Sheets
	if r.Sheet != "" {
		sheets = []string{r.Sheet}
	}

	var chosen, rival string
	var h header
	var top []candidate
	var headerErr error
	for _, sheet := range sheets {
		candidates, err := firstRows(book, sheet)
		if err != nil {
			return nil, fmt.Errorf("%w; the workbook has the sheets %.40q", err, book.Sheets)
		}

		if len(r.Columns) > 0 {
			candidates = []candidate{{titles: r.Columns}}
		}

		found, i, err := findHeader(candidates, r.rules)
		switch {
		case i < 0 && len(sheets) > 1 && slices.ContainsFunc(candidates, hasBase):
			return nil, fmt.Errorf("sheet %q: %w; --sheet reads only the sheet that it names", sheet, err)
		case i < 0:
			headerErr = cmp.Or(headerErr, fmt.Errorf("sheet %q: %w", sheet, err))
		case err != nil:
			return nil, fmt.Errorf("sheet %q: %w", sheet, err)
		case chosen == "", isGuessed(h) && !isGuessed(found):
			chosen, rival = sheet, ""
			h, top = found, candidates
		case isGuessed(h) == isGuessed(found):
			rival = sheet
		}
	}
	if rival != "" {
		return nil, fmt.Errorf("the sheets %q and %q both have users; choose one with --sheet", chosen, rival)
	}
	if chosen == "" {
		return nil, cmp.Or(headerErr, errors.New("the workbook has no visible sheet; name one with --sheet"))
	}

	if len(sheets) > 1 {
		note(r, "reading the sheet %q, and no other", chosen)
	}

	rows, err := codec.SheetRows(book, chosen)
	return readSheet(r, book, h, firstUserLine(r, h, top), rows), err
}

// firstRows returns the rows of a sheet that may be its header.
func firstRows(book codec.Workbook, sheet string) ([]candidate, error) {
	next, err := codec.SheetRows(book, sheet)
	if err != nil {
		return nil, err
	}

	var candidates []candidate
	for range 1 + maxTitleRows {
		row, err := next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		candidates = append(candidates, candidate{row.Number, row.Shown})
	}

	return candidates, nil
}

// readSheet reads the rows from first on. It takes the group and the time as stored, without their formats, and
// other cells as storedCells decides.
func readSheet(r reading, book codec.Workbook, h header, first int, next func() (codec.SheetRow, error)) entryReader {
	t := table{header: h}
	isEmpty := true

	return func() (entry, error) {
		for {
			row, err := next()
			if err == io.EOF && isEmpty {
				note(r, noteEmpty)
			}
			if err != nil {
				return entry{}, err
			}

			cells := slices.Repeat([]codec.Cell{{Quoted: true}}, max(len(row.Shown), t.named))
			for i, text := range row.Shown {
				cells[i].Text = text
			}
			if row.Number < first || codec.IsBlank(cells) {
				continue
			}

			if !isUser(t, cells) {
				later, i, err := findHeader([]candidate{{row.Number, row.Shown}}, r.rules)
				if i >= 0 && isLaterHeader(t.header, later) {
					if err != nil {
						return entry{}, fmt.Errorf("line %d: %w", row.Number, err)
					}
					noteLaterHeader(r, t.header, later, row.Number)
					t.header = later
					continue
				}
				if startsOtherTable(t.header, cells) {
					return entry{}, fmt.Errorf("line %d: %w", row.Number, errOtherTable)
				}
			}
			isEmpty = false

			if column := t.Columns[fields.Group]; column >= 0 && column < len(row.Values) {
				cells[column].Text = row.Values[column]
			}

			if column := t.Columns[fields.Created]; column >= 0 && column < len(row.Shown) {
				cells[column].Text = codec.TimeText(book, row, column)
			}

			all := readCells(r, &t, row.Number, trimCells(r, t.header, row.Number, cells))
			e := rowEntry(r, &t, row.Number, cells, storedCells(book, t.header, row, all))
			e.all, e.isRewritten = all, true // a derived id depends on the cells as they are displayed

			return e, nil
		}
	}
}

// storedCells returns a row with the stored values in place of the displayed ones, where a column has a type, or a
// format distorts a number or hides an attribute's century. Other formats, such as 00000 for postal codes, are part of
// what a cell means.
func storedCells(book codec.Workbook, h header, row codec.SheetRow, all []members.Member) []members.Member {
	all = slices.Clone(all)

	for column := range min(len(all), len(row.Shown)) {
		stored := row.Values[column]
		isFormatted := stored != row.Shown[column]
		isNumber := row.IsNumber[column] // as JSON, it has a decimal point whatever --decimal says
		lacksCentury := row.LacksCentury[column] && !fields.IsSource(h.Layout, column)

		switch {
		case column == h.Columns[fields.Group] && isNumber:
			all[column].Value = jsontext.Value(stored)
		case column == h.Columns[fields.Group], column == h.Columns[fields.Created]:
			continue
		case isNumber && h.Types[column] == fields.Number:
			all[column].Value = jsontext.Value(codec.NumberText(stored))
		case isFormatted && (h.Types[column] == fields.Time || lacksCentury):
			text := strings.TrimSuffix(codec.TimeText(book, row, column), ".000")
			if !strings.Contains(row.Shown[column], ":") {
				text = strings.TrimSuffix(text, " 00:00:00")
			}
			all[column].Value = members.Quote(text)
		case isFormatted && codec.IsDistorted(row.Shown[column], stored):
			all[column].Value = members.Quote(codec.NumberText(stored))
		}
	}

	return all
}
