package lease

import (
	"testing"
	"time"

	"tandem/shard"
	"tandem/shard/diskhealth"
)

// waitBehind returns how long a stopping node waits behind an obstacle that lasts for the given time.
func waitBehind(w *Waited, obstacle Obstacle, lasts time.Duration) (waited time.Duration) {
	const poll = 100 * time.Millisecond
	for waits := true; waits && waited < lasts; waited += poll {
		waits = KeepsWaiting(w, obstacle, int64(poll), 200*ms)
	}
	return waited
}

func TestStopWaitsWhileThatCanHelp(t *testing.T) {
	ping := Event{Kind: PingReceived, Store: 7, Start: 2}
	leaving, suspended := ping, ping
	leaving.Leaving = true
	suspended.Unhealthy = true
	leaderless := Event{Kind: RaftLost}
	full := Event{Kind: DiskChanged, Disk: diskhealth.Slow}
	up := Contact{Connected: true, Calls: true}
	inSync := Contact{Connected: true, Calls: true, Suffices: true}

	for name, c := range map[string]struct {
		events  []Event
		contact Contact
		want    time.Duration
	}{
		"a long repair":            {[]Event{ping}, up, time.Hour},
		"all nodes stop":           {[]Event{leaving}, up, 100 * time.Millisecond},
		"a dead peer":              {[]Event{leaderless}, Contact{}, 200 * time.Millisecond},
		"a peer at a new address":  {[]Event{leaderless}, Contact{Calls: true}, 2 * time.Minute},
		"a peer replays its WAL":   {nil, Contact{Opening: true}, 2 * time.Minute},
		"a peer has yet to ping":   {nil, Contact{Connected: true}, 2 * time.Minute},
		"two of four are dead":     {[]Event{ping, leaderless}, up, 5 * time.Second},
		"two volumes are lost":     {[]Event{leaderless}, up, 5 * time.Second},
		"the peer's disk is full":  {[]Event{suspended}, up, 15 * time.Second},
		"this node's disk is full": {[]Event{ping, full}, inSync, 200 * time.Millisecond},
		"so is the peer's":         {[]Event{suspended, full}, inSync, 15 * time.Second},
		"the only copy is on it":   {[]Event{ping, full}, up, 15 * time.Second},
		"the replicas differ":      {[]Event{ping}, Contact{Connected: true, Stuck: true}, 15 * time.Second},
	} {
		p := sessionAt(1, shard.View{Epoch: 2, Leader: 1}, 1000*ms)
		for _, e := range c.events {
			e.Now = 1000 * ms
			p, _ = stepAll(p, e)
		}

		obstacle := ObstacleTo(&p, c.contact, 1000*ms)
		if got := waitBehind(&Waited{}, obstacle, time.Hour); got != c.want {
			t.Errorf("%s: waited for %v because %s, want %v", name, got, obstacle, c.want)
		}
	}
}

func TestShortObstaclesDoNotEndALongWait(t *testing.T) {
	var w Waited
	for _, obstacle := range []Obstacle{PeerUndialled, PeerDown, NoMajority, CatchingUp, NoMajority, PeerDown} {
		if got := waitBehind(&w, obstacle, 4*time.Second); got != 4*time.Second {
			t.Errorf("gave up after %v because %s", got, obstacle)
		}
	}
}

func TestAlternatingObstaclesAddUp(t *testing.T) {
	var w Waited
	waitBehind(&w, NoMajority, 4*time.Second)
	waitBehind(&w, PeerSuspended, time.Second)
	if got := waitBehind(&w, NoMajority, time.Hour); got != time.Second {
		t.Errorf("waited for another %v, want 1s", got)
	}
}

func TestWitnessWaitsOnlyWhileBothReplicasRun(t *testing.T) {
	for _, c := range []struct {
		leader, backup Obstacle
		want           time.Duration
	}{
		{CatchingUp, CatchingUp, 2 * time.Minute},
		{CatchingUp, PeerUndialled, 2 * time.Minute},
		{PeerUndialled, PeerDown, 200 * time.Millisecond},
		{PeerDown, CatchingUp, 200 * time.Millisecond},
		{PeerStopping, PeerStarting, 100 * time.Millisecond},
	} {
		if got := waitBehind(&Waited{}, WitnessObstacle(c.leader, c.backup), time.Hour); got != c.want {
			t.Errorf("%+v: waited for %v", c, got)
		}
	}
}
