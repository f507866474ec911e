package admin

import (
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
)

// slowResponse is a response that takes longer than the time between two overviews. It counts its uses.
type slowResponse struct{ uses *atomic.Int64 }

func (r slowResponse) MarshalJSON() ([]byte, error) {
	r.uses.Add(1)
	time.Sleep(refreshInterval + 100*time.Millisecond)

	return []byte("{}"), nil
}

func TestClientsShareASlowOverview(t *testing.T) {
	t.Parallel()
	monitor, r := monitorAtRisk(t)
	slow := slowResponse{&atomic.Int64{}}
	fake.SetScript(fake.Script{"COPIES": slow}, r.fourth)
	monitor.Subscriptions = make(chan Subscription)
	go runMonitor(monitor)

	first, second := make(chan []byte, 1), make(chan []byte, 1)
	monitor.Subscriptions <- Subscription{Out: first}
	<-first
	before := slow.uses.Load()

	monitor.Subscriptions <- Subscription{Out: second}
	<-second
	monitor.Subscriptions <- Subscription{Out: first, Cancel: true}
	monitor.Subscriptions <- Subscription{Out: second, Cancel: true}
	if after := slow.uses.Load(); before == 0 || after != before {
		t.Errorf("got %d slow queries for the first client, and %d with the second; want no more", before, after)
	}
}

func TestTheQueriesOfAnOverviewShareADeadline(t *testing.T) {
	cluster := hurried(Cluster{Router: &router.Router{}}, nil)
	if got := allow(cluster, time.Minute, 0); got > 3*queryTimeout {
		t.Errorf("got the timeout %v, want at most %v", got, 3*queryTimeout)
	}
	if got := allow(cluster, queryTimeout, time.Second); got > queryTimeout {
		t.Errorf("got the timeout %v beside one slow node, want at most %v", got, queryTimeout)
	}
}
