package codec

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// Charset is what is known about the encoding of the records that a Text's reader returns.
type Charset int

// The charsets. Without a byte order mark or --encoding, a file stays Undecided until its first non-ASCII record, which
// may come gigabytes into the file.
const (
	Undecided Charset = iota
	UTF8
	Windows1252
	Converted // the reader converts the file to UTF-8, and turns invalid input into U+FFFD
)

var (
	errNotUTF8 = errors.New("expected UTF-8, found another encoding; name it with --encoding, such as " +
		"windows-1252, windows-1251, macintosh or shift_jis")
	errMixed = errors.New("the line looks like UTF-8, but the rest of the file looks like Windows-1252; " +
		"choose one with --encoding")
	errUnconvertible = errors.New("the line is not valid in the file's encoding; check --encoding")
)

// notWestern matches signs that text in another encoding was wrongly decoded as Windows-1252: runs of accented letters,
// unassigned bytes, and capitals or symbols inside a word.
var notWestern = regexp.MustCompile(
	`[^\x00-\x7f]{4}|[\x{80}-\x{9f}\x{fffd}]|\p{Ll}[ŠŒŽŸ]|\pL[‚ƒ„†‡ˆ‰¡-©¬¯±-³¶¸¹¼-¿÷]\pL`)

// chooseEncoding returns the decoder that a file needs, if any. name is the value of --encoding, and a byte order mark
// overrides it.
func chooseEncoding(sample []byte, name string) (*encoding.Decoder, Charset, error) {
	named, err := htmlindex.Get(name)
	if err != nil {
		named, _ = ianaindex.IANA.Encoding(name) // unlike htmlindex, this index has the DOS code pages
	}
	if name != "" && named == nil {
		return nil, 0, fmt.Errorf("--encoding %q: expected a name such as utf-8, utf-16le or windows-1252", name)
	}

	// In UTF-16, the high byte of every ASCII character is zero.
	var zeros [2]int
	for i, b := range sample {
		if b == 0 {
			zeros[i%2]++
		}
	}

	switch {
	case bytes.HasPrefix(sample, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(sample, []byte("\x00\x00\xfe\xff")):
		named = utf32.UTF32(utf32.BigEndian, utf32.ExpectBOM)
	case bytes.HasPrefix(sample, []byte("\xff\xfe")), bytes.HasPrefix(sample, []byte("\xfe\xff")):
		named = unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM)
	case bytes.HasPrefix(sample, []byte(ByteOrderMark)), named == unicode.UTF8:
		return nil, UTF8, nil
	case named != nil:
	case !bytes.Contains(sample[:min(len(sample), 16)], []byte{0}): // UTF-16 would have an early zero byte
		return nil, Undecided, nil
	case zeros[1] > len(sample)/16 && zeros[1] > 4*zeros[0]:
		named = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case zeros[0] > len(sample)/16 && zeros[0] > 4*zeros[1]:
		named = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	default:
		return nil, Undecided, nil
	}

	return named.NewDecoder(), Converted, nil
}

// guessCharset chooses UTF-8 or Windows-1252 by the majority of the sample's non-ASCII lines, so that one damaged line
// does not decide for the file. It returns Undecided if all lines are ASCII.
func guessCharset(sample []byte) Charset {
	lines := bytes.FieldsFunc(sample, func(r rune) bool { return r == '\r' || r == '\n' })
	if len(sample) == SampleSize && len(lines) > 0 {
		lines = lines[:len(lines)-1] // the last line may be cut off inside a character
	}

	western, other := 0, 0
	for _, line := range lines {
		if isASCII(line) {
			continue
		}

		if _, plausible := fromWindows1252(line); plausible && !utf8.Valid(line) {
			western++
		} else {
			other++
		}
	}

	switch {
	case western > other:
		return Windows1252
	case other > 0:
		return UTF8
	}
	return Undecided
}

// Decode returns a record as UTF-8. If the charset is Undecided, the first record that is not ASCII sets it. A record
// that is not valid in the charset is an error.
func Decode(charset *Charset, record []byte) ([]byte, error) {
	switch {
	case isASCII(record):
		return record, nil
	case *charset == Converted && bytes.Contains(record, []byte("\uFFFD")):
		return record, errUnconvertible
	case *charset == Converted:
		return record, nil
	}

	valid := utf8.Valid(record)
	if *charset == Windows1252 && valid {
		return record, errMixed
	}

	if *charset != UTF8 && !valid {
		decoded, plausible := fromWindows1252(record)
		if plausible {
			*charset = Windows1252
			return decoded, nil
		}
	}

	if *charset == Undecided {
		*charset = UTF8
	}
	if !valid {
		return record, errNotUTF8
	}
	return record, nil
}

// fromWindows1252 decodes text, and reports whether the result looks like a Western language.
func fromWindows1252(text []byte) ([]byte, bool) {
	decoded, err := charmap.Windows1252.NewDecoder().Bytes(text)
	return decoded, err == nil && !notWestern.Match(decoded)
}

func isASCII(text []byte) bool {
	return !slices.ContainsFunc(text, func(b byte) bool { return b >= utf8.RuneSelf })
}
