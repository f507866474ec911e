package leadership

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
)

func TestAStopWarnsOnlyOfShardsThatNobodyTakesOver(t *testing.T) {
	for _, c := range []struct {
		led, replaced []int
		want          string
	}{
		{led: nil, replaced: []int{1}, want: `INFO msg="handover complete"`},
		{led: []int{1, 4}, replaced: []int{4, 1}, want: `INFO msg="handover left to the other nodes.* shards="\[1 4\]"`},
		{led: []int{1, 4}, replaced: []int{1}, want: `WARN .*may be unavailable.* shards=\[4\] `},
	} {
		var log strings.Builder
		logHandover(slog.New(slog.NewTextHandler(&log, nil)), c.led, c.replaced, "")
		if !regexp.MustCompile(c.want).MatchString(log.String()) {
			t.Errorf("leading %v, replaced in %v: got %q, want %s", c.led, c.replaced, log.String(), c.want)
		}
	}
}
