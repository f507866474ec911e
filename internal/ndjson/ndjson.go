// Package ndjson keeps a line of JSON in one piece for every reader. JSON allows U+0085, U+2028 and U+2029 in a string,
// but Python's splitlines, httpx and Java's Scanner end a line there. No JSON library of Go escapes all three.
//
// Only output is escaped. Checksums and comparisons rely on the stored form, which has no optional escapes.
package ndjson

import (
	"bytes"
	"io"
)

// Escape returns JSON with those characters escaped. A text without any is not copied.
func Escape(text []byte) []byte {
	for _, c := range [...]struct{ raw, escaped string }{
		{"\u0085", `\u0085`}, {"\u2028", `\u2028`}, {"\u2029", `\u2029`},
	} {
		if bytes.Contains(text, []byte(c.raw)) {
			text = bytes.ReplaceAll(text, []byte(c.raw), []byte(c.escaped))
		}
	}

	return text
}

// Writer applies Escape to each write, which must consist of whole lines, like those of json.Encoder and slog.
type Writer struct{ To io.Writer }

// Write implements io.Writer.
func (w Writer) Write(lines []byte) (int, error) {
	n, err := w.To.Write(Escape(lines))

	return min(n, len(lines)), err
}
