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
	maxImportLine = 1 << 20  // of its JSON: a longer one is rejected
	maxReadLine   = 64 << 20 // a file with a longer one is not NDJSON, and the import ends
)

// byteOrderMark is what spreadsheets begin a file of UTF-8 with.
const byteOrderMark = "\uFEFF"

// fileUser is a user as a file has it.
type fileUser struct {
	text      jsontext.Value // its JSON; of a malformed one what the file has
	malformed error
	line      int   // on which it begins
	offset    int64 // where in the file the next one begins
}

// userReader returns the next user of a file. Its error is io.EOF at the end; after any other nothing can be read.
type userReader func() (fileUser, error)

// isCSV tells whether a file is CSV, by --format or else by its name.
func isCSV(format, file string) bool {
	return format == "csv" || format == "" && strings.EqualFold(filepath.Ext(file), ".csv")
}

// checkLine returns why a text cannot be the user in a line of a batch; nil if a gateway is to decide.
func checkLine(text jsontext.Value) error {
	if len(text) > maxImportLine {
		return fmt.Errorf("expected at most %d bytes, found %d", maxImportLine, len(text))
	}
	if text.IsValid() {
		return nil
	}
	return fmt.Errorf("expected a JSON object: %w", json.Unmarshal(text, new(jsontext.Value)))
}

// readNDJSON reads a JSON value a line; lines without text are ignored.
func readNDJSON(in io.Reader) userReader {
	lines, at := bufio.NewScanner(in), fileUser{}
	lines.Buffer(nil, maxReadLine)
	return func() (fileUser, error) {
		for lines.Scan() && lines.Err() == nil { // what a failed read has cut off is no line
			at.line, at.offset = at.line+1, at.offset+int64(len(lines.Bytes())+1)
			text := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte(byteOrderMark)))
			if len(text) > 0 {
				at.text, at.malformed = bytes.Clone(text), checkLine(text)
				return at, nil
			}
		}
		if errors.Is(lines.Err(), bufio.ErrTooLong) {
			return fileUser{}, fmt.Errorf("line %d: expected one user, found more than %d bytes", at.line+1, maxReadLine)
		}
		return fileUser{}, cmp.Or(lines.Err(), io.EOF)
	}
}

// readCSV reads users by the names of the first line (RFC 4180).
func readCSV(in io.Reader) userReader {
	buffered, read := bufio.NewReader(in), &bytes.Buffer{}
	rows, names := csv.NewReader(io.TeeReader(buffered, read)), []string(nil)
	return func() (user fileUser, err error) {
		if names == nil {
			if first, _ := buffered.Peek(len(byteOrderMark)); string(first) == byteOrderMark {
				_, _ = buffered.Discard(len(first))
			}
			if names, err = readHeader(rows); err != nil {
				return user, err
			}
			read.Next(int(rows.InputOffset()))
		}
		from := rows.InputOffset()
		row, err := rows.Read()
		user.offset = rows.InputOffset()
		user.text = bytes.Clone(bytes.Trim(read.Next(int(user.offset-from)), "\r\n"))
		if malformed, is := errors.AsType[*csv.ParseError](err); is {
			user.line, user.malformed = malformed.StartLine, err
			return user, nil
		}
		if err != nil {
			return fileUser{}, err
		}
		user.line, _ = rows.FieldPos(0)
		text, err := rowToJSON(names, row, user.text)
		if user.malformed = cmp.Or(err, checkLine(text)); user.malformed == nil {
			user.text = text
		}
		return user, nil
	}
}

// readHeader reads the names of the columns. Errors: io.EOF of an empty file, or they are not those of users.
func readHeader(rows *csv.Reader) ([]string, error) {
	names, err := rows.Read()
	sorted := strings.Join(slices.Sorted(slices.Values(names)), ",")
	if err == nil && sorted != "email,group,id,name" && sorted != "email,group,name" {
		err = fmt.Errorf("expected a first line with the columns name, email, group and perhaps id, found %.40q", names)
	}
	return names, err
}

// rowToJSON makes a user of a row; raw is that row as the file has it. Error: it is no UTF-8.
func rowToJSON(names, row []string, raw []byte) (text []byte, err error) {
	if !utf8.Valid(raw) {
		return nil, errors.New("expected UTF-8, found another encoding")
	}
	if bytes.Contains(raw, []byte("\r\n")) { // encoding/csv drops one CR before each LF, within quotes, too
		doubled := strings.ReplaceAll(string(raw), "\r\n", "\r\r\n")
		if row, err = csv.NewReader(strings.NewReader(doubled)).Read(); err != nil {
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
			text, _ = jsontext.AppendQuote(text, row[i]) // which fails only on what is no UTF-8
		}
	}
	return append(text, '}'), nil
}
