package chaos

import (
	"strings"
	"testing"
	"time"

	"tandem/bench/load"
	"tandem/bench/report"
)

// Disk trials are summed by kind, and numbered across rounds.
func TestDisksAreReported(t *testing.T) {
	r := chaosReport{Faults: 4, Kinds: map[string]faultCost{}, Disks: map[string]diskFaultCost{}}
	one := report.Report{Faults: []report.Fault{{Event: load.Event{Kind: "disk-torn"}}, {Event: load.Event{Kind: "disk-torn", Heal: true,
		Disk: &load.DiskResult{Resync: time.Second}}}, {Event: load.Event{Kind: "disk-flip-wal"}},
		{Event: load.Event{Kind: "disk-flip-wal", Heal: true}}, {Event: load.Event{Kind: "disk-flip-wal", Heal: true,
			Disk: &load.DiskResult{MustReport: true, Exits: 2, Wrong: []string{"no report"}, Notes: []string{"bit 3"}}}}}}
	r = addDisks(r, one.Faults)
	r = addFaults(r, one, nil)

	if r.Faults != 6 || len(r.Trials) != 2 || r.Trials[1].Number != 6 ||
		r.Disks["disk-flip-wal"] != (diskFaultCost{Tried: 1,
			MustReport: 1, Exited: 1, Failed: 1}) || r.Disks["disk-torn"].MaxResync != time.Second {
		t.Errorf("got report %+v, want 6 faults and 2 disk trials, with the last one failed", r)
	}
	if text := disksText(r); !strings.Contains(text, "fault 6, disk-flip-wal: no report (bit 3)") {
		t.Errorf("got text %q, want a line about the failed fault 6", text)
	}
}

func TestSkippedDiskTrialsDoNotCountAsTried(t *testing.T) {
	skipped := load.Event{Kind: "disk-old-copy", Disk: &load.DiskResult{Skipped: "why"}}
	r := addDisks(chaosReport{Disks: map[string]diskFaultCost{}}, []report.Fault{{Event: skipped}})
	if got := r.Disks[skipped.Kind]; got.Tried != 0 || got.Skipped != 1 {
		t.Errorf("got %+v, want 0 tried and 1 skipped", got)
	}
}
