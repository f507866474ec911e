package userfile

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"tandem/gateway/userfile/delimited"
	"tandem/gateway/userfile/fields"
	"tandem/gateway/userfile/source"
)

// separators are tried on each line until one yields the header.
const separators = ",;\t|"

// openDelimited reads a CSV or TSV file up to its header. If it fails, it has consumed nothing.
func openDelimited(r reading, text source.Text) (Reader, error) {
	candidates, starts := headerCandidates(text)
	h, i, err := findHeader(candidates, r.mapping)
	if err != nil {
		return nil, err
	}
	noteHeader(r, h)

	start := starts[i]
	line := 1 + source.CountLines(text.Sample[:start.offset], text.CREndings)
	_, _ = text.Reader.Discard(start.offset)
	dialect := delimited.Dialect{Separator: start.separator, CREndings: text.CREndings, Columns: len(h.titles),
		MinColumns: h.named}

	return readDelimited(r, text, dialect, table{header: h, decimal: r.Decimal}, line), nil
}

// rowsStart says how to read the rows below a candidate.
type rowsStart struct {
	offset    int
	separator byte
}

// headerCandidates splits the first lines of a file with each separator.
func headerCandidates(text source.Text) (candidates []candidate, starts []rowsStart) {
	offset := 0

	for line := 1; line <= 1+maxTitleRows && offset < len(text.Sample); line++ {
		rest := text.Sample[offset:]
		if line > 1 && bytes.HasPrefix(rest, []byte(`{"`)) { // JSON, whose strings may contain anything
			break
		}

		for _, separator := range []byte(separators) {
			dialect := delimited.Dialect{Separator: separator, CREndings: text.CREndings}
			cells, size, _ := delimited.Split(rest, dialect, true)

			row := candidate{line: line}
			for _, cell := range cells {
				charset := *text.Charset // a title row must not decide it
				title, _ := source.Decode(&charset, []byte(cell.Text))
				row.titles = append(row.titles, string(title))
			}
			candidates = append(candidates, row)
			starts = append(starts, rowsStart{offset + size, separator})
		}

		offset += source.LineLength(rest, text.CREndings, true)
	}

	return candidates, starts
}

// readDelimited reads the rows below the header, which start at line next.
func readDelimited(r reading, text source.Text, dialect delimited.Dialect, t table, next int) Reader {
	isEmpty := true

	return func() (Record, error) {
		for range maxEmptyLines + 1 {
			line := next
			row, err := delimited.Read(text, dialect)
			if err == io.EOF && isEmpty {
				note(r, noteEmpty)
			}
			if err == source.ErrGap {
				err = fmt.Errorf("line %d: %w", line, err)
			}
			if err != nil {
				return Record{}, err
			}

			next += source.CountLines(row.Raw, text.CREndings)
			if row.Malformed == nil && (delimited.IsBlank(row.Cells) || repeatsHeader(r, t.header, line, row.Cells)) {
				continue
			}
			source.ResetGap(text)
			isEmpty = false

			raw := bytes.Trim(row.Raw, "\r\n")
			if row.Malformed == nil {
				row.Cells, row.Malformed = decodeRow(r, text, dialect, line, row)
			}
			if row.Malformed != nil {
				return Record{Line: line, Text: bytes.Clone(raw), Malformed: row.Malformed}, nil
			}

			noteSyntax(r, dialect, line, raw)
			values := rowValues(r, t.header, line, row.Cells)

			return rowRecord(r, &t, line, row.Cells, values), nil
		}

		return Record{}, errEmptyLines
	}
}

// decodeRow returns the cells of a row as UTF-8.
func decodeRow(r reading, text source.Text, dialect delimited.Dialect, line int, row delimited.Row) (
	[]delimited.Cell, error) {
	decoded, err := source.Decode(text.Charset, row.Raw)
	if err != nil || len(decoded) == len(row.Raw) {
		return row.Cells, err
	}

	note(r, noteWindows1252, line, bytes.TrimSpace(decoded))
	cells, _, err := delimited.Split(decoded, dialect, true)

	return cells, err
}

// noteSyntax reports a row that is valid, but may have been meant otherwise.
func noteSyntax(r reading, dialect delimited.Dialect, line int, raw []byte) {
	if more := source.CountLines(raw, dialect.CREndings); more > 0 {
		firstLine := raw[:source.LineLength(raw, dialect.CREndings, true)]
		if bytes.Count(firstLine, []byte{dialect.Separator}) >= dialect.MinColumns-1 {
			note(r, "lines %d-%d are read as one user, because quotes enclose them; check for stray quotes",
				line, line+more)
		}
	}

	if dialect.Separator == '\t' && bytes.IndexByte(raw, '\\') >= 0 {
		note(r, `line %d: backslashes are kept, so \N or \t is not an escape; export from a database as CSV`, line)
	}
}

// repeatsHeader reports whether a row is the header again, as in files that were concatenated.
func repeatsHeader(r reading, h header, line int, cells []delimited.Cell) bool {
	for _, column := range h.columns[fields.Name:] {
		if column >= len(cells) || strings.TrimPrefix(cells[column].Text, source.ByteOrderMark) != h.titles[column] {
			return false
		}
	}

	note(r, "line %d: skipped a repeated header", line)
	return true
}
