package gatewaytest

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

// Log returns a logger, and a function that returns what was logged since its last call. Unlike a buffer, it is safe
// with goroutines that keep logging, even after the test.
func Log(t testing.TB) (*slog.Logger, func() string) {
	t.Helper()
	writer, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = writer.Close() })
	reader := io.NewSectionReader(writer, 0, 1<<30)

	return slog.New(slog.NewTextHandler(writer, nil)), func() string {
		text, err := io.ReadAll(reader)
		if err != nil {
			t.Error(err)
		}
		return string(text)
	}
}
