// Package textfile reads the small files that people edit, such as settings, tokens and certificates, as any editor or
// shell saves them.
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

// maxBytes limits a file, so that a wrong path cannot exhaust the memory.
const maxBytes = 64 << 20

// Read returns the text of a file, as Decode does. Errors name the file.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	return Decode(path, file)
}

// Decode returns text in UTF-8, with LF line endings and without byte order marks. It converts UTF-16 and UTF-32, and
// leaves the bytes of other encodings as they are. name appears in errors.
func Decode(name string, r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s: expected a text file of at most %d MiB", name, maxBytes>>20)
	}

	text, err = encodingOf(text).NewDecoder().Bytes(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	text = bytes.TrimLeft(text, "\ufeff")
	text = bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n")) // where files were concatenated

	// The >> of Windows PowerShell appends UTF-16 to a file of any encoding.
	if before, _, found := bytes.Cut(text, []byte{0}); found {
		line := 1 + bytes.Count(before, []byte("\n"))
		return nil, fmt.Errorf("%s: line %d is binary or in another encoding; save the file as UTF-8", name, line)
	}

	return text, nil
}

// encodingOf recognises an encoding by the byte order mark, or by the zero bytes of a first character in ASCII, as YAML
// does.
func encodingOf(text []byte) encoding.Encoding {
	var head [4]byte
	size := copy(head[:], text)

	switch {
	case size == 4 && head[0] == 0 && head[1] == 0:
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)
	case size == 4 && head[2] == 0 && head[3] == 0:
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)
	case size >= 2 && (head[0] == 0 || head[0] == 0xfe && head[1] == 0xff):
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	case size >= 2 && (head[1] == 0 || head[0] == 0xff && head[1] == 0xfe):
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	}

	return encoding.Nop
}
