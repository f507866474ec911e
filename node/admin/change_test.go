package admin

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/views"
)

func TestCommandsOutlastAnElection(t *testing.T) {
	for name, handle := range map[string]func(*bus.Wiring) any{
		"CHANGE":  func(w *bus.Wiring) any { return handleChange(w, []string{"CANCEL"}) },
		"PROMOTE": func(w *bus.Wiring) any { return handlePromote(w, []string{"0", "1", "db-0"}) },
		"INDEX": func(w *bus.Wiring) any {
			return changer(func(string) error { return nil }, stepIndex, true)(w, []string{"email"})
		},
	} {
		for election, wantRefusal := range map[time.Duration]bool{300 * time.Millisecond: false, time.Second: true} {
			synctest.Test(t, func(t *testing.T) {
				wiring, began := nodetest.Unopened(0), time.Now()
				wiring.Cluster.State.Store(&views.State{})
				wiring.Views = &bus.ViewService{Inspect: make(chan chan<- bus.ViewsReport)}
				defer close(wiring.Views.Inspect)
				go func() {
					for reply := range wiring.Views.Inspect {
						reply <- bus.ViewsReport{Learnt: true, Lead: uint64(min(time.Since(began)/election, 1))}
					}
				}()

				if got := fmt.Sprint(handle(wiring)); strings.Contains(got, noMajority) != wantRefusal {
					t.Errorf("%s without a Raft leader for %v: got %s", name, election, got)
				}
			})
		}
	}
}

func TestEveryKindOfIndexIsProposed(t *testing.T) {
	state := &views.State{Version: shard.OldestVersion, IndexRevision: 2}
	for _, name := range []string{"group", "name", "attributes.a.b"} {
		if entry, result := stepIndex(state, state, name, toCreate); entry == nil || result != nil {
			t.Errorf("%s: got the entry %x and the result %+v, want only a Raft entry", name, entry, result)
		}
	}
}

func TestParseChange(t *testing.T) {
	for text, want := range map[string]change{
		"ADD db-3 h:1":         {Intent: shard.Intent{Kind: shard.AddNode, Name: "db-3", Address: "h:1"}},
		"dryrun drain DB-1":    {Intent: shard.Intent{Kind: shard.DrainNode, Leaving: "DB-1"}, dryRun: true},
		"REPLACE a b [::1]:7":  {Intent: shard.Intent{Kind: shard.ReplaceNode, Leaving: "a", Name: "b", Address: "[::1]:7"}},
		"ADDRESS a h:1 swap":   {Intent: shard.Intent{Name: "a", Address: "h:1"}, swap: true},
		"ADDRESS db-1 h:65535": {Intent: shard.Intent{Name: "db-1", Address: "h:65535"}},
		"Cancel":               {cancel: true},
	} {
		if got, err := parseChange(strings.Fields(text)); err != nil || got != want {
			t.Errorf("%s: got %+v, %v; want %+v", text, got, err, want)
		}
	}

	for text, want := range map[string]string{
		"":                     changeUsage,
		"DRYRUN":               changeUsage,
		"DRYRUN DRYRUN CANCEL": `found "DRYRUN CANCEL"`,
		"GROW db-3 h:1":        `found "GROW db-3 h:1"`,
		"ADD db-3":             changeUsage,
		"DRAIN":                changeUsage,
		"DRAIN db-1 db-2":      changeUsage,
		"REPLACE db-3 h:1":     changeUsage,
		"CANCEL now":           changeUsage,
		"ADD db,3 h:1":         "expected a node name",
		"ADD db-3 h":           "expected host:port",
		"ADD db-3 :1":          "expected host:port",
		"ADDRESS db-3 h:0":     "expected host:port",
		"REPLACE a b h:65536":  "expected host:port",

		"ADD db-3 " + strings.Repeat("h", 260) + ":1": "at most 259 bytes",
	} {
		if _, err := parseChange(strings.Fields(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want an error with %q", text, err, want)
		}
	}
}
