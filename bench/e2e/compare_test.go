package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/internal/slow"
)

// When two services are compared, the table and the HTML page show which one is slower.
//
// It does not run in parallel, because other tests could delay the quick service by more than the difference.
func TestTwoServicesSideBySide(t *testing.T) {
	slow.Test(t, "tests bench itself")
	const late = 30 * time.Millisecond
	quick, slow, dir := &fakeStore{}, &fakeStore{wait: func(int) { time.Sleep(late) }}, t.TempDir()
	code, text := runBench(t, "compare", quick.serve(t), slow.serve(t), "--rate", "100", "--duration", "1s", "--rounds", "2",
		"--records", "100", "--out", dir, "--max-stall", "1h", "--timeout", "20s", "--budget", "20s")
	row := regexp.MustCompile(`all p50 +([0-9.]+) +([0-9.]+) +([0-9.]+) +[0-9.]+ to [0-9.]+`).FindStringSubmatch(text)
	if code != check.ExitPass || row == nil || strings.Count(text, "PASS") != 4 {
		t.Fatalf("got exit code %d, want ExitPass, four passed runs and a row for all p50: %s", code, text)
	}
	second, err := strconv.ParseFloat(row[2], 64)
	ratio, bad := strconv.ParseFloat(row[3], 64)
	if err != nil || bad != nil || second < 30 || ratio < 1 {
		t.Errorf("a service that is %v slower: got row %v, want at least 30 ms and a ratio of at least 1", late, row)
	}
	page, err := os.ReadFile(filepath.Join(dir, "compare.html"))
	if text := string(page); err != nil || strings.Count(text, "<svg") != 3 || strings.Count(text, "<polyline") != 10 ||
		strings.Contains(text, "src=") || strings.Contains(text, "href=") || !strings.Contains(text, "all p99.9") ||
		!strings.Contains(text, "polyline.a{") {
		t.Errorf("compare.html: got error %v and %d bytes, want a self-contained page with 3 charts and 10 lines",
			err, len(page))
	}
	if len(quick.users) < 150 || len(slow.users) < 150 {
		t.Errorf("got %d and %d users, want at least 150 in each service", len(quick.users), len(slow.users))
	}
}
