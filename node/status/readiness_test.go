package status

import (
	"encoding/json"
	"testing"

	"tandem/shard/readiness"
)

// READY and STATUS report the result of each check, as the gateway's /readyz does.
func TestReadinessListsEveryCheck(t *testing.T) {
	checks := []readiness.Check{{Name: "data"}, {Name: "disk", Reason: "it is full"}}
	got, err := json.Marshal(Readiness{Node: "db-0", Ready: false, Checks: CheckResults(checks)})
	if err != nil {
		t.Fatal(err)
	}

	want := `{"node":"db-0","ready":false,"checks":[{"name":"data","ok":true},` +
		`{"name":"disk","ok":false,"reason":"it is full"}]}`
	if string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
