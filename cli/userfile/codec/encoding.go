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

var (
	errNotUTF8 = errors.New("expected UTF-8; save the file as UTF-8, or name its encoding with --encoding, such as " +
		"windows-1252, windows-1250, shift_jis or utf-16le")
	errUnconvertible = errors.New("a character is not valid in the file's encoding; check --encoding, or save the " +
		"file as UTF-8")
)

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

// CheckEncoding fails if a part of a text, which begins on a line, was not valid in the file's encoding. That must end
// the reading: other lines in the true encoding can be valid by chance, and would be stored garbled.
func CheckEncoding(text Text, line int, part []byte) error {
	cause := errNotUTF8
	switch {
	case text.isConverted && bytes.Contains(part, []byte(string(utf8.RuneError))):
		cause = errUnconvertible
	case utf8.Valid(part):
		return nil
	}

	valid := part[:bytes.IndexRune(part, utf8.RuneError)]
	return fmt.Errorf("line %d: %w", line+CountLines(valid, text.CREndings), cause)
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
