package userfile

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
)

// separators are the cell separators that are tried on each line, until the line splits into a valid header.
const separators = ",;\t|"

// dosEndOfFile is the Ctrl-Z byte that the Windows command "copy a.csv+b.csv" appends to its output.
const dosEndOfFile = "\x1a"

// openDelimited finds the header of a CSV or TSV file, and returns a reader of the rows below it. If it fails, it has
// consumed no input.
func openDelimited(r reading, text codec.Text) (entryReader, error) {
	candidates, starts := headerCandidates(text, 1+maxTitleRows)
	if len(r.Columns) > 0 {
		candidates, starts = []candidate{{titles: r.Columns}}, []rowsStart{{0, guessSeparator(candidates, starts, r.Columns)}}
	}
	h, i, err := findHeader(candidates, r.rules)
	if err != nil {
		return nil, err
	}

	start := starts[i]
	if first := firstUserLine(r, h, candidates); first < h.line {
		start.offset = 0
		for range first - 1 {
			start.offset += codec.LineLength(text.Sample[start.offset:], text.CREndings, true)
		}
	}
	line := 1 + codec.CountLines(text.Sample[:start.offset], text.CREndings)
	_, _ = text.Reader.Discard(start.offset)

	return readDelimited(r, text, dialectOf(text, h, start), table{header: h}, line), nil
}

// guessSeparator returns the separator that splits some line into a number of cells closest to that of titles.
func guessSeparator(candidates []candidate, starts []rowsStart, titles []string) byte {
	separator, least := separators[0], math.MaxInt
	for i, row := range candidates {
		distance := max(len(row.titles)-len(titles), len(titles)-len(row.titles))
		if len(row.titles) > 1 && distance < least {
			separator, least = starts[i].separator, distance
		}
	}

	return separator
}

// dialectOf returns the dialect of the rows below a header.
func dialectOf(text codec.Text, h header, start rowsStart) codec.Dialect {
	return codec.Dialect{Separator: start.separator, CREndings: text.CREndings, Columns: len(h.titles),
		MinColumns: h.named}
}

// rowsStart holds, for a possible header line, the byte offset of the rows below it and the separator it was split at.
type rowsStart struct {
	offset    int
	separator byte
}

// headerCandidates splits the first lines of a file with each separator.
func headerCandidates(text codec.Text, lines int) (candidates []candidate, starts []rowsStart) {
	offset := 0

	for line := 1; line <= lines && offset < len(text.Sample); line++ {
		rest := text.Sample[offset:]
		if line > 1 && bytes.HasPrefix(rest, []byte(`{"`)) { // stop at JSON, whose strings could look like a header
			break
		}

		for _, separator := range []byte(separators) {
			dialect := codec.Dialect{Separator: separator, CREndings: text.CREndings}
			cells, size, _ := codec.SplitRow(rest, dialect, true)

			row := candidate{line: line}
			for _, cell := range cells {
				row.titles = append(row.titles, cell.Text)
			}
			candidates = append(candidates, row)
			starts = append(starts, rowsStart{offset + size, separator})
		}

		offset += codec.LineLength(rest, text.CREndings, true)
	}

	return candidates, starts
}

// readDelimited returns a reader of the rows below the header. next is the line number of the first of them.
func readDelimited(r reading, text codec.Text, dialect codec.Dialect, t table, next int) entryReader {
	isEmpty := true
	width := 0 // number of cells in the previous user's row
	markFound(r, t.titles...)

	return func() (entry, error) {
		for range maxEmptyLines + 1 {
			line := next
			row, err := codec.ReadRow(text, dialect)
			if err == io.EOF && isEmpty {
				note(r, noteEmpty)
			}
			if err == codec.ErrGap {
				err = fmt.Errorf("line %d: %w", line, err)
			}
			if err == nil {
				err = codec.CheckEncoding(text, line, row.Raw)
			}
			if err != nil {
				return entry{}, err
			}

			next += codec.CountLines(row.Raw, text.CREndings)
			raw := bytes.Trim(row.Raw, "\r\n")
			if row.Malformed == nil && codec.IsBlank(row.Cells) || string(raw) == dosEndOfFile {
				continue
			}

			// A row that does not look like a user may be another header. Concatenated files each have one, and their
			// columns may differ.
			if len(raw) <= codec.SampleSize && (row.Malformed != nil || !isUser(t, row.Cells)) {
				part := text
				part.Sample = bytes.TrimPrefix(row.Raw, []byte(codec.ByteOrderMark))
				candidates, starts := headerCandidates(part, 1)

				h, i, err := findHeader(candidates, r.rules)
				if i >= 0 && isLaterHeader(t.header, h) {
					if err != nil {
						return entry{}, fmt.Errorf("line %d: %w", line, err)
					}
					noteLaterHeader(r, t.header, h, line)
					t.header, dialect = h, dialectOf(text, h, starts[i])
					width = 0
					continue
				}
				if row.Malformed == nil && startsOtherTable(t.header, row.Cells) {
					return entry{}, fmt.Errorf("line %d: %w", line, errOtherTable)
				}
			}
			codec.ResetGap(text)
			isEmpty = false

			if row.Malformed == nil {
				row.Malformed = checkWidth(r, t.header, line, len(row.Cells), width)
			}
			if row.Malformed != nil {
				return entry{Record: Record{Line: line, Text: bytes.Clone(raw), Malformed: row.Malformed,
					HasClearPassword: members.NamesPassword(strings.Join(t.titles, ","))}}, nil
			}

			noteSyntax(r, dialect, line, raw)
			e := rowEntry(r, &t, line, row.Cells, readCells(r, &t, line, trimCells(r, t.header, line, row.Cells)))
			noteDumpedValues(r, line, e.user.Text[:])
			width = len(row.Cells)

			return e, nil
		}

		return entry{}, errEmptyLines
	}
}

// noteSyntax warns if quotes join several lines into one row although the first line looks like a complete row.
func noteSyntax(r reading, dialect codec.Dialect, line int, raw []byte) {
	if more := codec.CountLines(raw, dialect.CREndings); more > 0 {
		firstLine := raw[:codec.LineLength(raw, dialect.CREndings, true)]
		if bytes.Count(firstLine, []byte{dialect.Separator}) >= dialect.MinColumns-1 {
			note(r, "lines %d-%d are read as one user, because quotes enclose them; check for stray quotes",
				line, line+more)
		}
	}
}

// checkWidth handles a row that has empty cells beyond the header's last column. That is harmless if a program ends
// every row with a separator. But it can also mean that a value contains an unquoted separator, which shifts the later
// values. So the row is rejected if the previous row had no extra cells, and otherwise gets a note. width and previous
// are the numbers of cells in this row and in the previous one.
func checkWidth(r reading, h header, line, width, previous int) error {
	switch {
	case width <= len(h.titles):
	// No check is needed if the group is the last column that is read. Shifted values would put text in the group
	// column, and such a row is rejected.
	case h.Columns[fields.Group] == slices.Max(h.Columns[:]) && (!r.Attributes || h.Columns[fields.Group] == h.named-1):
	case previous == len(h.titles):
		return fmt.Errorf("expected %d values, found %d: wrong number of fields", len(h.titles), width)
	default:
		note(r, "line %d has more values than the header; check that values with a separator are in quotes", line)
	}

	return nil
}

// noteDumpedValues warns about values that look like artifacts of a database or data frame dump: backslash escapes,
// and ids such as 12.0. They are imported unchanged, because a real user may have such values.
func noteDumpedValues(r reading, line int, values []string) {
	for _, value := range values {
		if strings.Contains(value, `\`) {
			note(r, `line %d: backslashes are kept, so \N or \t is not an escape; export from a database as CSV `+
				"without escapes", line)
		}
	}

	if whole, found := strings.CutSuffix(values[fields.ID], ".0"); found && strings.Trim(whole, "0123456789") == "" {
		note(r, "line %d: the id %.40q is kept with its trailing .0, as are later ids like it", line, values[fields.ID])
	}
}
