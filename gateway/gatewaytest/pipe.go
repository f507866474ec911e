package gatewaytest

import (
	"fmt"
	"os"
	"testing"
)

// Pipe returns the path of a pipe that holds a short text, as the shell's <(command) does.
func Pipe(t testing.TB, text string) string {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reader.Close() })
	defer writer.Close()

	if _, err := writer.WriteString(text); err != nil {
		t.Fatal(err)
	}

	return fmt.Sprint("/dev/fd/", reader.Fd())
}
