package codec

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Limits, in bytes.
const (
	MaxRecord  = 1 << 20  // a longer record is rejected
	MaxGap     = 64 << 20 // reading fails after this much text without a complete record
	SampleSize = 64 << 10 // the format is detected from this much of the file's start
)

// ByteOrderMark starts many files that were saved on Windows.
const ByteOrderMark = "\uFEFF"

// ErrGap is the read error after more than MaxGap bytes without a complete record.
var ErrGap = fmt.Errorf("a line, or the space between two users, is longer than %d bytes", MaxGap)

// unsupported maps the first bytes of file types that cannot be imported to a description and advice for the user.
var unsupported = map[string]string{
	"\xd0\xcf\x11\xe0": "an .xls or password-protected workbook; save it as .xlsx without a password, or as CSV",
	"\x28\xb5\x2f\xfd": "compressed with zstd; pipe it through zstdcat",
	"\xfd7zXZ":         "compressed with xz; pipe it through xzcat",
	"BZh91AY":          "compressed with bzip2; pipe it through bzcat",
	"\x1f\x8b":         "compressed twice; pipe it through zcat",
	"7z\xbc\xaf":       "a 7z archive; unpack it first",
	"PAR1\x15":         "a Parquet file; convert it to CSV or JSON",
	"%PDF-":            "a PDF document; export the data as CSV or JSON",
}

// Text is an open file. What Reader returns is UTF-8 if it passes CheckEncoding.
type Text struct {
	Reader    *bufio.Reader
	Sample    []byte // the start of the text
	IsZip     bool   // if true, Reader returns a zip archive, not text, and no other field is set
	CREndings bool   // a carriage return ends a line by itself

	gap *int // bytes read since the last record
}

// ReaderFunc adapts a function to io.Reader.
type ReaderFunc func([]byte) (int, error)

func (f ReaderFunc) Read(p []byte) (int, error) { return f(p) }

// OpenText detects a file's compression and line ending, and returns its text. The encoding is that of its byte order
// mark, or else the named one, or else UTF-8.
func OpenText(in io.Reader, encodingName string) (Text, error) {
	sample, in := peek(in)
	if bytes.HasPrefix(sample, []byte("\x1f\x8b")) {
		unzipped, err := gunzip(in)
		if err != nil {
			return Text{}, err
		}
		sample, in = peek(unzipped)
	}

	if bytes.HasPrefix(sample, []byte("PK\x03\x04")) {
		return Text{Reader: bufio.NewReader(in), IsZip: true}, nil
	}
	for magic, what := range unsupported {
		if bytes.HasPrefix(sample, []byte(magic)) {
			return Text{}, errors.New("the file is " + what)
		}
	}
	if len(sample) > 262 && string(sample[257:262]) == "ustar" && sample[99] == 0 {
		return Text{}, errors.New("the file is a tar archive; unpack it first")
	}

	named, err := namedEncoding(encodingName)
	if err != nil {
		return Text{}, err
	}
	decoder := unicode.BOMOverride(named.NewDecoder())
	sample, in = peek(transform.NewReader(in, decoder))

	text := Text{Sample: sample, CREndings: hasCREndings(sample), gap: new(int)}
	text.Reader = bufio.NewReaderSize(limitGap(in, text.gap), MaxRecord+len("\r\n"))

	return text, checkSample(text)
}

// peek returns the first SampleSize bytes of a stream, and a reader of the whole stream. If reading the sample fails,
// that reader returns the error after the bytes that were read.
func peek(in io.Reader) ([]byte, io.Reader) {
	sample, err := io.ReadAll(io.LimitReader(in, SampleSize))
	if err == nil && len(sample) < SampleSize {
		err = io.EOF
	}
	if err != nil {
		in = ReaderFunc(func([]byte) (int, error) { return 0, err })
	}

	return sample, io.MultiReader(bytes.NewReader(sample), in)
}

// gunzip decompresses a stream. Its errors mention gzip, because "unexpected EOF" alone would suggest a fault in the
// decompressed text.
func gunzip(in io.Reader) (io.Reader, error) {
	unzipped, err := gzip.NewReader(in)
	if err != nil {
		return nil, fmt.Errorf("decompress gzip: %w", err)
	}

	return ReaderFunc(func(p []byte) (int, error) {
		n, err := unzipped.Read(p)
		if err != nil && err != io.EOF {
			err = fmt.Errorf("decompress gzip: %w", err)
		}
		return n, err
	}), nil
}

// limitGap returns a reader that adds the number of bytes it reads to *gap, and fails once *gap exceeds MaxGap. After
// an error, every read returns that error again, because bufio reports an error only once.
func limitGap(in io.Reader, gap *int) io.Reader {
	var err error

	return ReaderFunc(func(p []byte) (n int, _ error) {
		if err == nil && *gap > MaxGap {
			err = ErrGap
		}
		if err == nil {
			n, err = in.Read(p)
			*gap += n
		}
		return n, err
	})
}

// ResetGap restarts the count of bytes toward MaxGap. Call it after each record.
func ResetGap(text Text) {
	*text.gap = 0
}

// hasCREndings reports whether the first line ends with a lone carriage return, as on the classic Mac OS. In any other
// file, only line feeds end lines. Earlier releases counted lines that way, and ids derived from line numbers must not
// change.
func hasCREndings(sample []byte) bool {
	end := bytes.IndexAny(sample, "\r\n")
	if end < 0 {
		return false
	}

	rest := bytes.TrimLeft(sample[end:], "\r")
	return len(rest) == 0 && len(sample) < SampleSize || len(rest) > 0 && rest[0] != '\n'
}

// LineLength returns the length of the first line with its ending, or 0 if more data is needed to find the ending.
func LineLength(data []byte, crEndings, atEOF bool) int {
	var end int
	if crEndings {
		end = bytes.IndexAny(data, "\r\n")
	} else {
		end = bytes.IndexByte(data, '\n')
	}

	switch {
	case end < 0 || data[end] == '\r' && end == len(data)-1:
		if atEOF {
			return len(data)
		}
		return 0
	case data[end] == '\r' && data[end+1] == '\n':
		return end + 2
	}

	return end + 1
}

// CountLines returns the number of line endings in data.
func CountLines(data []byte, crEndings bool) int {
	lines := bytes.Count(data, []byte("\n"))
	if crEndings {
		lines += bytes.Count(data, []byte("\r")) - bytes.Count(data, []byte("\r\n"))
	}
	return lines
}

// ReadLine returns the next line with its ending. The line is valid until the next read. A line that an error has cut
// short is not returned.
func ReadLine(text Text) ([]byte, error) {
	var start []byte // the bytes read so far of a line that exceeds the buffer

	for want := 1; ; {
		data, err := text.Reader.Peek(max(want, text.Reader.Buffered()))
		if n := LineLength(data, text.CREndings, err == io.EOF); n > 0 {
			_, _ = text.Reader.Discard(n)
			if start == nil {
				return data[:n], nil
			}
			return append(start, data[:n]...), nil
		}

		want = len(data) + 1
		if err == bufio.ErrBufferFull {
			n := len(data) - 1 // keep the last byte, which may be the CR of a CRLF
			start = append(start, data[:n]...)
			_, _ = text.Reader.Discard(n)
			want = 1
		} else if err != nil {
			return nil, err
		}
	}
}
