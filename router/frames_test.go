package router

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"tandem/internal/host"
)

// The deadline is on the boot-time clock, which is not virtual. So the test counts in hours.
func TestPartialResponsesExtendTheWaitUpToTheDeadline(t *testing.T) {
	const deadline = 9 * time.Hour
	for parts, want := range map[int]time.Duration{0: 3 * time.Hour, 2: 5 * time.Hour, 8: deadline} {
		synctest.Test(t, func(t *testing.T) {
			sent := exchange{nodes: []Node{{Name: "db-0"}}, frames: []NodeFrame{{}}, progress: make(chan struct{}, parts)}
			for i := range parts {
				time.AfterFunc(time.Duration(i+1)*time.Hour, func() { sent.progress <- struct{}{} })
			}

			began := time.Now()
			_, _, err := awaitAll(&Router{}, sent, host.Clock()+int64(deadline), nil)
			if took := time.Since(began).Round(time.Hour); !errors.Is(err, errLink) || took != want {
				t.Errorf("%d parts, one an hour: got %v after %v, want a timeout after %v", parts, err, took, want)
			}
		})
	}
}

func TestAListWaitsForTheTransitTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := testLink()
		link.transit.Store(int64(6 * time.Hour))
		sent := exchange{nodes: []Node{{Name: "db-0", Links: []*Link{link}}}, frames: []NodeFrame{{}}}

		began := time.Now()
		_, _, err := awaitAll(&Router{}, sent, host.Clock()+int64(9*time.Hour), nil)
		if took := time.Since(began); took != 6*time.Hour {
			t.Errorf("got %v after %v, want a timeout after the transit time", err, took)
		}
	})
}
