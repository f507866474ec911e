package cli

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

func TestKeepWithin(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, time.March, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		text, words string
		hours       int
	}{
		{"36h", "36 hours", 36},
		{" 07d\n", "7 days", 7 * 24},
		{"2w1d", "2 weeks and 1 day", 15 * 24},
		{"2mo", "2 months", 59 * 24},
		{"1 year 2 months", "1 year and 2 months", (365 + 59) * 24},
		{"1h2m", "2 months and 1 hour", 59*24 + 1},
		{"1000y", "1000 years", maxKeepHours},
		{"3000000h", "3000000 hours", maxKeepHours},

		// This is how restic 0.14 reads them.
		{"1d2d", "2 days", 48},
		{"1d-2h", "1 day and -2 hours", 22},
		{"0d", "forever", 0},
		{"", "forever", 0},
	} {
		if hours, words, err := parseKeepWithin(c.text, now); hours != c.hours || words != c.words || err != nil {
			t.Errorf("%q: got %d hours, %q and the error %v, want %d and %q", c.text, hours, words, err, c.hours, c.words)
		}
	}

	for _, text := range []string{"7", "d", "90min", "5ms", "30s", "1.5d", "1 2d", "-1d", "1d-24h", "7d,"} {
		if hours, _, err := parseKeepWithin(text, now); err == nil {
			t.Errorf("%q: got %d hours, want an error", text, hours)
		}
	}
}

// A shell stands in for restic, because Debian 12's does not read the variable yet.
func TestResticDoesNotInheritAHost(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("/bin/sh", dir+"/restic"); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	t.Setenv("RESTIC_HOST", "site")
	t.Setenv("RESTIC_PASSWORD", "kept")

	out, err := restic(t.Context(), io.Discard, "-c", "echo ${RESTIC_HOST-unset} $RESTIC_PASSWORD")
	if string(out) != "unset kept\n" {
		t.Errorf("got %q (error: %v), want only the password", out, err)
	}
}

func TestRepositoryNamedInAFileIsChecked(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/name", []byte(dir+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("RESTIC_REPOSITORY_FILE", dir+"/name")

	if err := checkLocalRepository(); err == nil || !strings.Contains(err.Error(), "ReadWritePaths="+dir+" ") {
		t.Errorf("got %v, want the remedy for %s", err, dir)
	}
}
