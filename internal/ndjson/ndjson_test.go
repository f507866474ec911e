package ndjson

import (
	"io"
	"strings"
	"testing"
)

func TestOnlyLineSeparatorsAreEscaped(t *testing.T) {
	for text, want := range map[string]string{
		"{\"\u0085\":\"\u2028\u2029\u2028\"}\n": `{"\u0085":"\u2028\u2029\u2028"}` + "\n",
		"\"\\\\\u2028\"":                        `"\\\u2028"`,
		`"Å…‧©"`:                                `"Å…‧©"`, // these share bytes with the separators
	} {
		var got strings.Builder
		if n, err := io.WriteString(Writer{&got}, text); got.String() != want || n != len(text) || err != nil {
			t.Errorf("%q: got %q, %d, %v; want %q, %d", text, got.String(), n, err, want, len(text))
		}
	}
}

func TestOrdinaryTextIsNotCopied(t *testing.T) {
	text := []byte(`{"name":"Zoë O’Neill"}`)
	if n := testing.AllocsPerRun(10, func() { Escape(text) }); n > 0 {
		t.Errorf("got %v allocations, want none", n)
	}
}
