package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// The limits of a line, in bytes.
const (
	maxImportLine = 1 << 20  // a line with longer JSON is rejected
	maxReadLine   = 64 << 20 // a file with a longer one is not NDJSON, and the import ends
)

// byteOrderMark is written by spreadsheets at the start of a UTF-8 file.
const byteOrderMark = "\uFEFF"

// fileUser is one user read from the input.
type fileUser struct {
	text      jsontext.Value // JSON, or the raw input if malformed
	malformed error
	line      int   // where it begins
	offset    int64 // where the next user begins
}

// userReader returns the next user, or io.EOF at the end. Any error is final.
type userReader func() (fileUser, error)

// isCSV reports whether a file is CSV, by --format or else by its extension.
func isCSV(format, file string) bool {
	return format == "csv" || format == "" && strings.EqualFold(filepath.Ext(file), ".csv")
}

// checkLine rejects text that would break a batch request. The gateway validates the rest.
func checkLine(text jsontext.Value) error {
	if len(text) > maxImportLine {
		return fmt.Errorf("expected at most %d bytes, found %d", maxImportLine, len(text))
	}
	if text.IsValid() {
		return nil
	}
	return fmt.Errorf("expected a JSON object: %w", json.Unmarshal(text, new(jsontext.Value)))
}

// readNDJSON reads one JSON value per line and skips blank lines.
func readNDJSON(in io.Reader) userReader {
	var user fileUser
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxReadLine)

	return func() (fileUser, error) {
		for lines.Scan() && lines.Err() == nil { // skip a line that a read error cut short
			user.line++
			user.offset += int64(len(lines.Bytes()) + 1)

			text := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte(byteOrderMark)))
			if len(text) > 0 {
				user.text = bytes.Clone(text)
				user.malformed = checkLine(text)
				return user, nil
			}
		}

		if errors.Is(lines.Err(), bufio.ErrTooLong) {
			return fileUser{}, fmt.Errorf("line %d is longer than %d bytes", user.line+1, maxReadLine)
		}
		return fileUser{}, cmp.Or(lines.Err(), io.EOF)
	}
}

// readCSV reads CSV (RFC 4180) whose first line names the columns.
func readCSV(in io.Reader) userReader {
	var names []string
	var raw bytes.Buffer // input that the CSV reader has consumed, kept to report rejected rows
	buffered := bufio.NewReader(in)
	rows := csv.NewReader(io.TeeReader(buffered, &raw))

	return func() (user fileUser, err error) {
		if names == nil {
			if first, _ := buffered.Peek(len(byteOrderMark)); string(first) == byteOrderMark {
				_, _ = buffered.Discard(len(first))
			}

			names, err = readHeader(rows)
			if err != nil {
				return user, err
			}
			raw.Next(int(rows.InputOffset()))
		}

		from := rows.InputOffset()
		row, err := rows.Read()
		user.offset = rows.InputOffset()
		user.text = bytes.Clone(bytes.Trim(raw.Next(int(user.offset-from)), "\r\n"))
		if malformed, is := errors.AsType[*csv.ParseError](err); is {
			user.line, user.malformed = malformed.StartLine, err
			return user, nil
		}
		if err != nil {
			return fileUser{}, err
		}

		user.line, _ = rows.FieldPos(0)
		text, err := rowToJSON(names, row, user.text)
		user.malformed = cmp.Or(err, checkLine(text))
		if user.malformed == nil {
			user.text = text
		}
		return user, nil
	}
}

// readHeader reads and checks the column names. It returns io.EOF for an empty file.
func readHeader(rows *csv.Reader) ([]string, error) {
	names, err := rows.Read()
	sorted := strings.Join(slices.Sorted(slices.Values(names)), ",")
	if err == nil && sorted != "email,group,id,name" && sorted != "email,group,name" {
		err = fmt.Errorf("expected a header with the columns name, email, group and optionally id, found %.40q", names)
	}
	return names, err
}

// rowToJSON converts a CSV row to a JSON user. raw is the row's text in the file.
func rowToJSON(names, row []string, raw []byte) (text []byte, err error) {
	if !utf8.Valid(raw) {
		return nil, errors.New("expected UTF-8, found another encoding")
	}

	if bytes.Contains(raw, []byte("\r\n")) { // encoding/csv drops one CR before each LF, even inside quotes
		doubled := strings.ReplaceAll(string(raw), "\r\n", "\r\r\n")
		row, err = csv.NewReader(strings.NewReader(doubled)).Read()
		if err != nil {
			return nil, err
		}
	}

	text = []byte{'{'}
	for i, name := range names {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(strconv.AppendQuote(text, name), ':')
		if group, err := strconv.ParseInt(row[i], 10, 64); name == "group" && err == nil {
			text = strconv.AppendInt(text, group, 10)
		} else {
			text, _ = jsontext.AppendQuote(text, row[i]) // fails only on invalid UTF-8
		}
	}

	return append(text, '}'), nil
}
