// Package textfile reads the small files that people edit, such as settings, tokens and certificates. It accepts the
// byte order marks and line endings that common editors and shells produce.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxBytes is the max size of a file, so that reading a huge file by mistake cannot exhaust the memory.
const maxBytes = 64 << 20

// Read returns the text of a file in UTF-8, with LF line endings and without byte order marks. The file must be in
// UTF-8, or in UTF-16 with a byte order mark. Errors name the file. If the file is in one of the results of ReadPipes,
// Read returns what was read then.
func Read(path string, earlier ...Pipes) ([]byte, error) {
	for _, pipes := range earlier {
		if pipe, found := pipes[path]; found {
			return pipe.text, pipe.err
		}
	}

	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	return ReadFrom(file, path)
}

// ReadFrom is like Read, for a file that is already open, such as standard input. path is its name in errors.
func ReadFrom(file io.Reader, path string) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(file, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s: expected a text file of at most %d MiB", path, maxBytes>>20)
	}

	text, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	text = bytes.TrimLeft(text, "\ufeff")
	text = bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n")) // byte order marks left by concatenating files

	// A zero byte means binary data or mixed encodings. For example, >> in Windows PowerShell appends UTF-16 to a file
	// of any encoding.
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) || bytes.Contains(line, []byte{0}) {
			return nil, fmt.Errorf("%s: line %d is binary or in another encoding; save the file as UTF-8", path, number)
		}
	}

	return text, nil
}
