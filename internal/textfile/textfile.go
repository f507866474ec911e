// Package textfile reads the small files that people edit, such as settings, tokens and certificates. It accepts the
// encodings and line endings that common editors and shells produce.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// maxBytes is the max size of a file, so that reading a huge file by mistake cannot exhaust the memory.
const maxBytes = 64 << 20

// Read returns the text of a file in UTF-8, with LF line endings and without byte order marks. It converts UTF-16 and
// UTF-32, and leaves the bytes of other encodings as they are. Errors name the file. If the file is in one of the
// results of ReadPipes, Read returns what was read then.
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

	// Detect the encoding as YAML does: by the byte order mark, or else by the zero bytes that pad the first character,
	// which is assumed to be ASCII.
	var head [4]byte
	size := copy(head[:], text)
	saved := encoding.Nop
	switch {
	case size == 4 && head[0] == 0 && head[1] == 0:
		saved = utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)
	case size == 4 && head[2] == 0 && head[3] == 0:
		saved = utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)
	case size >= 2 && (head[0] == 0 || head[0] == 0xfe && head[1] == 0xff):
		saved = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	case size >= 2 && (head[1] == 0 || head[0] == 0xff && head[1] == 0xfe):
		saved = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	}

	text, err = saved.NewDecoder().Bytes(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	text = bytes.TrimLeft(text, "\ufeff")
	text = bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n")) // byte order marks left by concatenating files

	// A remaining zero byte means binary data or mixed encodings. For example, >> in Windows PowerShell appends UTF-16
	// to a file of any encoding.
	if before, _, found := bytes.Cut(text, []byte{0}); found {
		line := 1 + bytes.Count(before, []byte("\n"))
		return nil, fmt.Errorf("%s: line %d is binary or in another encoding; save the file as UTF-8", path, line)
	}

	return text, nil
}
