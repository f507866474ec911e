package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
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
		unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)}
	forms := []string{"\ufeff" + want, "\ufeff# Zoë 🚲\r\n\ufeffname: a\r\n", "\ufeff" + strings.ReplaceAll(want, "\n", "\r")}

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

func TestUTF8StaysAsItIs(t *testing.T) {
	for _, text := range []string{"", "a", "ab", "abc", "# Zoë \ufffd\n"} {
		if got, err := Read(save(t, text)); string(got) != text || err != nil {
			t.Errorf("%q: found %q, %v", text, got, err)
		}
	}
}

func TestWhatIsNoTextIsRefused(t *testing.T) {
	for text, line := range map[string]string{"first\ns\x00e\x00": "2", "a\x00b\x00": "1", "a\r\n# Zo\xeb\n": "2",
		"\ufeffa\n\n\xeb": "3", "\xff\xfe\x00\x00a\x00\x00\x00": "1"} {
		_, err := Read(save(t, text))
		if err == nil || !strings.Contains(err.Error(), "f: line "+line+" is binary or in another encoding") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := Read("/dev/zero"); err == nil || !strings.Contains(err.Error(), "at most 64 MiB") {
		t.Errorf("an endless file: %v", err)
	}
}
