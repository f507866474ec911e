// Package slow lets a test say that it is too slow for the checks of every change. Those run with -short, and
// ".ci/run all" adds the rest.
//
// Call Test or Repetition from the test function itself, with the reason, because .ci/slow-tests looks for it there.
package slow

import (
	"runtime/debug"
	"slices"
	"testing"
)

// Test skips a test under -short.
func Test(t *testing.T, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: " + reason)
	}
}

// Size returns short under -short, and otherwise full. It scales down a test without dropping any of its checks.
func Size[T any](full, short T) T {
	if testing.Short() {
		return short
	}

	return full
}

// Repetition skips a test under -short, and under the race detector, which makes it take ten times as long. It is for a
// test that repeats one check many times or runs external programs, and reaches no concurrent code that others do not.
func Repetition(t *testing.T, reason string) {
	t.Helper()
	build, known := debug.ReadBuildInfo()
	detectsRaces := known && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	if testing.Short() || detectsRaces {
		t.Skip("slow: " + reason)
	}
}
