package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

func save(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEveryEncodingAndLineEndingGivesTheSameText(t *testing.T) {
	const want = "# Zoë 🚲\nname: a\n"
	encodings := []encoding.Encoding{encoding.Nop,
		unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
		utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)}
	forms := []string{want, "\ufeff" + want, "\ufeff# Zoë 🚲\r\n\ufeffname: a\r\n", strings.ReplaceAll(want, "\n", "\r")}

	for _, e := range encodings {
		for _, form := range forms {
			saved, err := e.NewEncoder().String(form)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := Read(save(t, saved)); string(got) != want || err != nil {
				t.Errorf("%q: found %q, %v", saved, got, err)
			}
		}
	}
}

func TestShortTextAndOtherEncodingsStayAsTheyAre(t *testing.T) {
	for _, text := range []string{"", "a", "ab", "abc", "# Zo\xeb\n"} {
		if got, err := Read(save(t, text)); string(got) != text || err != nil {
			t.Errorf("%q: found %q, %v", text, got, err)
		}
	}
}

func TestWhatIsNoTextIsRefused(t *testing.T) {
	_, err := Read(save(t, "first\ns\x00e\x00"))
	if err == nil || !strings.Contains(err.Error(), "f: line 2 is binary or in another encoding") {
		t.Errorf("mixed encodings: %v", err)
	}
	if _, err = Read("/dev/zero"); err == nil || !strings.Contains(err.Error(), "at most 64 MiB") {
		t.Errorf("an endless file: %v", err)
	}
}
