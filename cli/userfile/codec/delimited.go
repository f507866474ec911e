package codec

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// This file reads all of RFC 4180. Unlike encoding/csv it limits the size of a row, keeps line endings inside quotes as
// they are, tells quoted cells from padded ones, and resumes at the next line after an unclosed quote.

// Cell is one value of a row. Text omits the quotes of a quoted value, and keeps the spaces around an unquoted value.
type Cell struct {
	Text   string
	Quoted bool
}

// Row has a row's cells, and in Raw its text in the file. Raw includes the line ending, and is valid until the next
// read.
type Row struct {
	Cells     []Cell
	Raw       []byte
	Malformed error // if set, Raw is one line, and there are no cells
}

// Dialect describes a file's separator, line ending and number of columns.
type Dialect struct {
	Separator byte
	CREndings bool

	// Columns is the expected number of cells in a row. A row of another length is valid too, if it has at least
	// MinColumns cells and all cells after the first MinColumns are blank.
	Columns, MinColumns int
}

var (
	errShort   = errors.New("the row continues")
	errQuote   = errors.New(`a quoted value does not end with a closing quote; write a quote inside such a value as ""`)
	errTooLong = fmt.Errorf("expected at most %d bytes in a row", MaxRecord)
)

// ReadRow returns the next row, or io.EOF. If the row is malformed, ReadRow consumes only its first line.
func ReadRow(text Text, dialect Dialect) (Row, error) {
	for want := 1; ; {
		data, err := text.Reader.Peek(max(want, text.Reader.Buffered()))
		if len(data) == 0 {
			return Row{}, err
		}

		cells, size, malformed := SplitRow(data, dialect, err == io.EOF)
		switch {
		case malformed == nil && fits(cells, dialect):
			_, _ = text.Reader.Discard(size)
			return Row{Cells: cells, Raw: data[:size]}, nil
		case malformed == nil && LineLength(data, dialect.CREndings, true) < size:
			malformed = errQuote
		case malformed == nil:
			malformed = fmt.Errorf("expected %d values, found %d: wrong number of fields", dialect.Columns, len(cells))
		case malformed != errShort:
		case err == nil:
			want = len(data) + 1
			continue
		case err != bufio.ErrBufferFull:
			return Row{}, err
		case LineLength(data, dialect.CREndings, false) > 0:
			malformed = errQuote
		default:
			malformed = errTooLong
		}

		line, err := ReadLine(text)
		return Row{Raw: line, Malformed: malformed}, err
	}
}

// fits reports whether a row is blank or has the dialect's columns.
func fits(cells []Cell, dialect Dialect) bool {
	return len(cells) == dialect.Columns || IsBlank(cells) ||
		len(cells) >= dialect.MinColumns && IsBlank(cells[dialect.MinColumns:])
}

// IsBlank reports whether cells contain only white space.
func IsBlank(cells []Cell) bool {
	return !slices.ContainsFunc(cells, func(cell Cell) bool { return strings.TrimSpace(cell.Text) != "" })
}

// SplitRow returns the cells of the first row in data, and its size with the line ending.
func SplitRow(data []byte, dialect Dialect, atEOF bool) (cells []Cell, size int, err error) {
	cells = make([]Cell, 0, min(dialect.Columns, 16))

	for rest := data; ; rest = rest[1:] {
		end := plainLength(rest, dialect)
		cell := Cell{Text: string(rest[:end])}
		if end == len(rest) || rest[end] == '\n' {
			cell.Text = strings.TrimRight(cell.Text, "\r")
		}

		if padded := bytes.TrimLeft(rest, " "); len(padded) > 0 && padded[0] == '"' {
			text, after, closed := unquote(padded)
			tail := plainLength(after, dialect)

			switch {
			case !atEOF && tail == len(after):
				return nil, 0, errShort
			case closed && len(bytes.Trim(after[:tail], " \r")) == 0:
				cell = Cell{text, true}
				end = len(rest) - len(after) + tail
			case !startsWithNickname(cell.Text):
				return nil, 0, errQuote
			}
		}

		cells = append(cells, cell)
		rest = rest[end:]
		if len(rest) > 0 && rest[0] == dialect.Separator {
			continue
		}

		ending := LineLength(rest, dialect.CREndings, atEOF)
		if ending == 0 && !atEOF {
			return nil, 0, errShort
		}
		return cells, len(data) - len(rest) + ending, nil
	}
}

// plainLength returns the number of bytes before the next separator or line ending.
func plainLength(data []byte, dialect Dialect) int {
	for i, b := range data {
		if b == dialect.Separator || b == '\n' || b == '\r' && dialect.CREndings {
			return i
		}
	}
	return len(data)
}

// unquote returns the text of the quoted value that data starts with, and what follows its closing quote.
// Like appendQuoted, it takes one loop for all quotes.
func unquote(data []byte) (text string, rest []byte, closed bool) {
	const usualBytes = 1 << 10
	value := make([]byte, 0, usualBytes)

	for i := 1; i < len(data); i++ {
		if data[i] == '"' {
			i++
			if i == len(data) || data[i] != '"' {
				return string(value), data[i:], true
			}
		}
		value = append(value, data[i])
	}

	return "", nil, false
}

// startsWithNickname reports whether a value has the form of `"Bob" Lind`, where the quotes are part of the text and
// not CSV quoting.
func startsWithNickname(text string) bool {
	parts := strings.Split(text, `"`)
	return len(parts) == 3 && parts[1] != "" && strings.HasPrefix(parts[2], " ")
}

// AppendRow appends a row. It quotes a value that contains any common separator, because a spreadsheet may split at all
// of them. It also quotes a value with spaces around it, which would otherwise look like padding.
func AppendRow(out []byte, values []string, separator byte) []byte {
	for i, value := range values {
		if i > 0 {
			out = append(out, separator)
		}

		if strings.ContainsAny(value, ",;\t\"\r\n") || strings.TrimSpace(value) != value {
			out = appendQuoted(out, value)
		} else {
			out = append(out, value...)
		}
	}

	return append(out, '\n')
}

// appendQuoted appends a value in quotes, and doubles those in it. In JSON they are only a few bytes apart, so one loop
// is much faster than a search for each.
func appendQuoted(out []byte, value string) []byte {
	n := len(out)
	out = slices.Grow(out, 2*len(value)+2)
	out = out[:cap(out)]

	out[n] = '"'
	for i := range len(value) {
		n++
		out[n], out[n+1] = value[i], '"'
		if value[i] == '"' {
			n++
		}
	}

	return append(out[:n+1], '"')
}
