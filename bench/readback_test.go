package main

import (
	"testing"
	"time"
)

// A run that is ended while it lists its users has found nothing wrong, and has not passed.
func TestAnInterruptedListProvesNothing(t *testing.T) {
	early := make(chan struct{})
	c := newClient(service{URL: (&fakeStore{}).serve(t)}, 1, true, patience, time.Now())
	defer c.Close()
	c.Early = early
	b := backRead{c: c, found: returned{Present: 1, Count: 1, Users: map[string]user{"a": {ID: "a"}}}}
	if readPages(b).found.Listed == "" || walkBack(b).found.Listed == "" {
		t.Fatal("the list lacks a user, and that is not reported")
	}
	close(early)
	if found := walkBack(readPages(b)).found; found.Listed != "" || found.Walked {
		t.Errorf("%+v", found)
	}
	if v := chaosVerdict(chaosReport{Faults: 1, Stopped: true}, false, 1); v.Code != exitUsage {
		t.Errorf("ended behind its last fault: %+v", v)
	}
}
