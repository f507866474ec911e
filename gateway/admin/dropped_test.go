package admin

import (
	"strings"
	"testing"

	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

func TestADroppedCopyIsReportedByItsKind(t *testing.T) {
	for c, hints := range map[textapi.AsideCopy]int{{}: 1, {Leftover: true}: 0, {LostWrites: true}: 0} {
		status := textapi.Status{Node: "db-0", SetAside: []textapi.AsideCopy{c}}
		if got := droppedCopyHints(status); len(got) != hints {
			t.Errorf("%+v: got the hints %q, want %d", c, got, hints)
		}

		if got := leftoverNotes(status, []api.LostShard{{Shard: 0}}); (len(got) > 0) != c.Leftover {
			t.Errorf("%+v: got the notes %q for its lost shard", c, got)
		}

		health, _ := diagnose(&api.Overview{LostWrites: lostWriteFindings(status)}, CopySurvey{}, nil)
		notes := lostWriteNotes(NodeSurvey{reports: []memberReport{{route: peer.Route{Name: "db-0"}, status: status}}}, "db-0")
		if (health == api.HealthDegraded) != c.LostWrites || (len(notes) > 0) != c.LostWrites {
			t.Errorf("%+v: got the health %s, and for a drain the notes %q", c, health, notes)
		}
	}
}

func TestACopyThatMustStayIsNamedOnceItDoesHarm(t *testing.T) {
	for name, c := range map[string]struct {
		copy textapi.AsideCopy
		room int64
		want string
	}{
		"it is about to go": {textapi.AsideCopy{}, -1, ""},
		"it has time left":  {textapi.AsideCopy{Needed: true, SecondsLeft: 60}, 0, ""},
		"its time is over":  {textapi.AsideCopy{Needed: true, Leftover: true}, 0, "may keep deleted users"},
		"the disk is short": {textapi.AsideCopy{Needed: true, SecondsLeft: 60, Bytes: 2048}, -1, "cannot free 2 KiB"},
	} {
		c.copy.Path = "my data"
		got := strings.Join(overdueCopyHints(textapi.Status{Room: &c.room, SetAside: []textapi.AsideCopy{c.copy}}), "")
		hasCommands := strings.Contains(got, "export 'my data' FILE") && strings.Contains(got, "forget 'my data'")
		if !strings.Contains(got, c.want) || hasCommands != (c.want != "") {
			t.Errorf("%s: got the hint %q, want %q", name, got, c.want)
		}
	}
}
