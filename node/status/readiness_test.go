package status

import (
	"encoding/json"
	"testing"

	"tandem/shard"
)

// READY and STATUS report the result of each check, as the gateway's /readyz does.
func TestReadinessListsEveryCheck(t *testing.T) {
	got, err := json.Marshal(Readiness{"db-0", false, CheckResults([]shard.Check{{Name: "data"},
		{Name: "disk", Reason: "it is full"}})})
	want := `{"node":"db-0","ready":false,"checks":[{"name":"data","ok":true},` +
		`{"name":"disk","ok":false,"reason":"it is full"}]}`
	if err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
