package lease

import "testing"

// loaded returns a session at 1000 ms that has the given slack, and the given share of slow round trips.
func loaded(slack int64, slowShare float64) Session {
	p := sessionAt(0, inSync, 1000*ms)
	p.Slack, p.Load = slack, Load{SlowShare: slowShare, SampledAt: 1000 * ms}
	p.LastTick, p.Pinged, p.PeerPresent = 1000*ms, 1000*ms, true

	return p
}

func TestASilenceRaisesTheSlackOnlyUnderLoad(t *testing.T) {
	for name, c := range map[string]struct {
		slowShare     float64
		silence, want int64
	}{
		"a stall under load":         {0.5, 300 * ms, 600 * ms},
		"a longer one":               {0.5, 2000 * ms, maxSlack},
		"an outage under load":       {0.5, 4000 * ms, 0},
		"a pause on a quiet machine": {0, 300 * ms, 0},
	} {
		now := 1000*ms + c.silence
		p, _ := stepAll(loaded(0, c.slowShare), Event{Kind: PongReceived, Store: 7, At: now - ms, Now: now})
		if p.Slack != c.want {
			t.Errorf("%s: got a slack of %d ms, want %d", name, p.Slack/ms, c.want/ms)
		}
	}
}

func TestPatienceEndsSoonAfterTheLoad(t *testing.T) {
	p := loaded(maxSlack, 0)
	for now := int64(1020 * ms); now <= 11_000*ms; now += 20 * ms {
		p, _ = stepAll(p, Event{Kind: Ticked, Now: now})
	}

	if got := patience(&p); got != 0 {
		t.Errorf("got a patience of %d ms after 10 s of calm, want none", got/ms)
	}
}

func TestAReturningPeerGetsThePatienceOfThePresentOnes(t *testing.T) {
	for present, want := range map[bool]int64{true: maxSlack, false: 0} {
		returning, other := loaded(0, 0), loaded(maxSlack, 0.5)
		other.Peer, other.PeerPresent = 2, present

		pong := Event{Kind: PongReceived, Store: 7, At: 1000 * ms, Now: 1001 * ms}
		CompleteEvent(Sessions{nil, &returning, &other}, 1, &pong)
		if p, _ := Step(returning, &pong, nil); p.Slack != want {
			t.Errorf("the other peer is present: %v: got a slack of %d ms, want %d", present, p.Slack/ms, want/ms)
		}
	}
}

func TestLoadDelaysTheVerdictOnADisk(t *testing.T) {
	s := scene{view: inSync, probe: takes(1), stalled: after(1000), trip: 60}

	if o := play(s, 3000); o.faster < 1200 {
		t.Errorf("got %+v, want this disk to count as faster, but not within 200 ms of the peer's stall", o)
	}
}

func TestRepeatedPausesRaiseTheSlackWithoutAPong(t *testing.T) {
	for pauses, want := range map[int64]int64{2: 0, 6: 800 * ms} {
		p := loaded(0, 0)
		for i := range pauses {
			p, _ = stepAll(p, Event{Kind: Ticked, Now: (1200 + 200*i) * ms})
		}

		if p.Slack != want {
			t.Errorf("%d pauses of 200 ms: got a slack of %d ms, want %d", pauses, p.Slack/ms, want/ms)
		}
	}
}
