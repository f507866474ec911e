package admin

import (
	"encoding/json"
	"testing"

	"tandem/shard/readiness"
	"tandem/wire/textapi"
)

// oldestStatus has every key of STATUS in v0.2.0, the oldest release that can run beside this one.
const oldestStatus = `{"backs":8,"build":"v0.2.0","checks":[{"name":"views","ok":false,"reason":"` + readiness.NoMember +
	`"}],"cluster":"tandem","connections":{"closedUnread":0,"most":1024,"open":5},` +
	`"disk":{"state":"healthy","free":1,"size":2},"errors":{"an error":1},"grace":"60ms",` +
	`"incarnation":"01020300-0000-0000-0000-000000000000","leads":8,"lease":"240ms","logDropped":0,` +
	`"member":18446744073709551615,"node":"db-0","nodes":3,"raft":{"index":9,"leader":"db-1","silent":"","term":2},` +
	`"ready":false,"refused":{},"repairs":0,"ring":["db-0","db-1","db-2"],` +
	`"served":{"get":1,"write":2,"count":3,"list":4,"append":5},"shards":24,"started":true,"store":"a-store",` +
	`"tls":{"on":false,"open":""},"underReplicated":0,"unread":{"bytes":0,"most":65536,"pages":0,"pagesMost":1}}`

func TestTheOldestReleasesStatusIsUnderstood(t *testing.T) {
	var status textapi.Status
	if err := json.Unmarshal([]byte(oldestStatus), &status); err != nil {
		t.Fatal(err)
	}

	if got := causeOf(status); got != readiness.CauseNoMember {
		t.Errorf("cause: got %q, want %q", got, readiness.CauseNoMember)
	}
	if got := textapi.RaftLeader(&status); got != "db-1" {
		t.Errorf("Raft leader: got %q, want db-1", got)
	}
	if status.FreeBytes != nil {
		t.Errorf("free bytes: got %d, want none reported", *status.FreeBytes)
	}
}
