package main

import (
	"strings"
	"testing"
	"time"
)

func TestRenamedFlagsKeepTheirOldNames(t *testing.T) {
	for name, c := range map[string]struct {
		args string
		env  map[string]string
	}{
		"new flags": {args: "--max-stall 7s --max-sync 8s --sync-timeout 9s --keep-going"},
		"old flags": {args: "--most-stall 7s --most-sync 8s --in-sync 9s --go-on"},
		"old variables": {env: map[string]string{
			"TANDEM_BENCH_MOST_STALL": "7s",
			"TANDEM_BENCH_MOST_SYNC":  "8s",
			"TANDEM_BENCH_IN_SYNC":    "9s",
			"TANDEM_BENCH_GO_ON":      "true",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for key, value := range c.env {
				t.Setenv(key, value)
			}

			var set settings
			if _, err := newParser(&set).Parse(strings.Fields("chaos " + c.args)); err != nil {
				t.Fatal(err)
			}

			got := set.Chaos
			if got.MaxStall != 7*time.Second || got.MaxSync != 8*time.Second || got.SyncTimeout != 9*time.Second ||
				!got.KeepGoing {
				t.Errorf("got %+v, want 7s, 8s, 9s and KeepGoing", got)
			}
		})
	}
}
