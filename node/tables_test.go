package main

import (
	"testing"

	"tandem/node/store"
)

// A hurry is for all that the log had when it was asked, also for what the loop had not taken yet.
func TestAHurryIsForQueuedBatchesToo(t *testing.T) {
	s := &storage{Tables: make(chan tablesWork, tablesQueue), Hurry: make(chan struct{}, 1),
		Written: make(chan []storedPosition)}
	for lsn := range uint64(tablesQueue) {
		s.Tables <- tablesWork{Batch: store.JoinParts(nil, nil), Positions: []storedPosition{{LSN: lsn + 1}}}
	}
	hurryTables(s)
	go runTables(s)
	if written := <-s.Written; len(written) != 1 || written[0].LSN != tablesQueue {
		t.Errorf("the first write has %+v", written)
	}
}
