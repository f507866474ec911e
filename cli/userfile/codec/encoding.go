package codec

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
)

var errNotUTF8 = errors.New("expected UTF-8; if the rest of the file is UTF-8, fix this line, since --encoding would " +
	"garble the others; if not, name its encoding with --encoding, such as windows-1252, shift_jis or utf-16le")

// namedEncoding returns the encoding that --encoding names. UTF-8 needs no conversion, which would only hide its
// invalid bytes.
func namedEncoding(name string) (encoding.Encoding, error) {
	named, err := htmlindex.Get(name)
	if err != nil {
		named, _ = ianaindex.IANA.Encoding(name) // unlike htmlindex, this index has the DOS code pages
	}

	switch {
	case name == "", named == unicode.UTF8:
		return encoding.Nop, nil
	case named == nil:
		return nil, fmt.Errorf("--encoding %q: expected a name such as utf-8, utf-16le or windows-1252", name)
	}

	return named, nil
}

// CheckEncoding fails if a part of a text, which begins on a line, is not UTF-8. That must end the reading: other lines
// in the true encoding can be valid by chance, and would be stored garbled.
func CheckEncoding(text Text, line int, part []byte) error {
	if utf8.Valid(part) {
		return nil
	}

	_, valid, _ := encoding.UTF8Validator.Transform(make([]byte, len(part)), part, true)
	return fmt.Errorf("line %d: %w", line+CountLines(part[:valid], text.CREndings), errNotUTF8)
}

// checkSample refuses a file whose start is not text, so that nothing is imported from it.
func checkSample(text Text) error {
	// UTF-16 without a byte order mark can be valid UTF-8, with a zero byte beside each ASCII character.
	sample := text.Sample
	firstLine := sample[:min(LineLength(sample, text.CREndings, true)+1, len(sample))]
	if bytes.Contains(firstLine, []byte{0}) {
		return fmt.Errorf("line 1 has zero bytes: %w", errNotUTF8)
	}

	if len(sample) == SampleSize { // its last character may be cut off
		sample = sample[:bytes.LastIndexFunc(sample, func(r rune) bool { return r < utf8.RuneSelf })+1]
	}

	return CheckEncoding(text, 1, sample)
}
