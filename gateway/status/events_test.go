package status

import (
	"encoding/json"
	"strings"
	"testing"

	"tandem/gateway/api"
)

func TestEventsThatMayFillTheDiskAreReported(t *testing.T) {
	for events, want := range map[string]bool{
		`{}`:                                      false,
		`{"bytes":500}`:                           false, // an earlier release does not report its room
		`{"bytes":400,"room":450}`:                false,
		`{"bytes":450,"room":400}`:                true,
		`{"bytes":900,"room":-50}`:                true,
		`{"bytes":10,"room":-50}`:                 false, // something else has filled the disk
		`{"bytes":450,"room":400,"maxBytes":800}`: false,
		`{"bytes":450,"room":400,"maxBytes":900}`: true,
	} {
		var status nodeStatus
		if err := json.Unmarshal([]byte(`{"events":`+events+`}`), &status); err != nil {
			t.Fatal(err)
		}

		node := api.NodeOverview{Name: "db-0", State: stateLive, Disk: api.DiskStatus{Free: 500, Size: 1000},
			Events: status.Events.EventSpace}
		_, findings := diagnose(&api.Overview{Nodes: []api.NodeOverview{node}})
		if got := len(findings) == 1 && strings.Contains(findings[0].What, "retained events"); got != want {
			t.Errorf("%s: got findings %v, want a warning: %v", events, findings, want)
		}
	}
}
