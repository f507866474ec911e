package e2e

import (
	"encoding/xml"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/report"
	"tandem/internal/slow"
)

// Failures and missed targets are reported in formats that a CI system displays.
func TestVerdictsForCI(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	inject := func(_ *fakeStore, n int, r *http.Request) string {
		if n > 150 && n%10 == 0 && r.Method == http.MethodGet {
			return "503"
		}
		return ""
	}
	file := filepath.Join(t.TempDir(), "below", "bench.xml")
	run := func(more ...string) (int, string, report.JUnitSuites) {
		target := (&fakeStore{inject: inject}).serve(t)
		code, text := runBench(t, append([]string{"run", "--target", target, "--out", t.TempDir(), "--records", "100",
			"--rate", "300", "--duration", "1s", "--timeout", "20s", "--max-stall", "1h", "--github", "--junit", file}, more...)...)
		var suites report.JUnitSuites
		xmlText, err := os.ReadFile(file)
		if err == nil {
			err = xml.Unmarshal(xmlText, &suites)
		}
		succeed(t, err)
		return code, text, suites
	}
	code, text, got := run("--budget", "0s", "--assert", "errors<50%", "--assert", "get.max<1us")
	if code != check.ExitAssert || got.Suite.Tests != 4 || got.Suite.Failures != 1 || got.Suite.Errors != 0 ||
		!strings.Contains(text, "::error title=bench::FAIL: an assertion does not hold%0Aget.max<1us") {
		t.Errorf("failed assertion: got exit code %d and JUnit report %+v, want ExitAssert and 1 failure in 4 tests: %s",
			code, got, text)
	}
	if code, text, got = run("--budget", "0s", "--assert", "errors<50%"); code != check.ExitPass || got.Suite.Failures != 0 ||
		!strings.Contains(text, "::notice title=bench::PASS") {
		t.Errorf("passed assertion: got exit code %d and JUnit report %+v, want ExitPass and no failures: %s",
			code, got, text)
	}
	if code, text, got = run("--budget", "20s"); code != check.ExitBudget || got.Suite.Failures != 1 || got.Suite.Tests != 3 {
		t.Errorf("missed budget: got exit code %d and JUnit report %+v, want ExitBudget and 1 failure in 3 tests: %s",
			code, got, text)
	}
	if code, text, got = run("--target", "http://127.0.0.1:1", "--settle", "0s"); code != check.ExitUsage ||
		got.Suite.Errors != 1 || !strings.Contains(text, "::error title=bench::target unreachable") {
		t.Errorf("unreachable target: got exit code %d and JUnit report %+v, want ExitUsage and 1 error: %s",
			code, got, text)
	}
}

func TestJUnitOfAClusterThatDoesNotStart(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "junit.xml")
	_, text := runBench(t, "run", "--cluster", "--bin", standIns(t, "exit 1"), "--out", dir, "--junit", file)

	var got report.JUnitSuites
	xmlText, err := os.ReadFile(file)
	if err == nil {
		err = xml.Unmarshal(xmlText, &got)
	}
	if err != nil || got.Suite.Errors != 1 || strings.HasPrefix(got.Suite.Began, "0001") {
		t.Errorf("%v, %+v: %s", err, got, text)
	}
}
