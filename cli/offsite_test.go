package cli

import (
	"io"
	"os"
	"strings"
	"syscall"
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

func TestOffsiteTakesOverOnlyFromADeadRun(t *testing.T) {
	source, dir, bin := newRig(t, ample, ample), t.TempDir(), t.TempDir()
	addUser(t, source, "first")
	expectRun(t, 0, "", "backup", dir, "--gateway", source.URL)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	await := func(what string, done func() bool) {
		for end := time.Now().Add(ample); !done(); time.Sleep(5 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("timed out waiting for ", what)
			}
		}
	}

	// This restic uploads until the file "uploading" is deleted, but only the first time.
	must(os.WriteFile(bin+"/restic", []byte(`#!/bin/sh
cd "${0%/*}"
[ "$1" = snapshots ] && echo []
[ "$1" = backup ] && mkdir once || exit 0
exec >uploading 2>&1
while [ -e uploading ]; do sleep 0.02; done`), 0o700))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	stage := bin + "/stage"
	args := []string{"offsite", dir, "--copy-to", stage}

	first, _ := startCommand(t, "unlimited", args...)
	await("the upload", func() bool { return syscall.Access(bin+"/uploading", 0) == nil })
	expectRun(t, 1, "is using it", args...)
	must(first.Process.Kill())
	_ = first.Wait()
	expectRun(t, 1, "is using it", args...) // its restic lives on

	expectRun(t, 1, "may be more", "offsite", stage, "--copy-to", stage)
	must(os.Remove(stage + "/offsite"))
	must(os.Symlink(stage, bin+"/link"))
	expectRun(t, 0, "", "backup", "verify", stage, "--copy-to", bin+"/kept")
	must(os.Mkdir(bin+"/shared", 0o700))
	must(os.Chmod(bin+"/shared", 0o777))
	for _, other := range []string{"/link", "/kept", "/shared"} {
		expectRun(t, 1, "may be more", "offsite", dir, "--copy-to", bin+other)
	}

	must(os.Remove(bin + "/uploading"))
	await("a run that succeeds", func() bool { return Run(args, nil, io.Discard, io.Discard) == 0 })

	must(os.Mkdir(stage, 0o700)) // as after a kill before the lock
	expectRun(t, 0, "copied off the site", args...)
}
