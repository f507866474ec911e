package router

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// The first attempt's response is lost, and the gateway's machine is paused. Its retries read the clock again.
func TestNoRetryExtendsAnExpiry(t *testing.T) {
	for name, stampLife := range map[string]int64{"by the first attempt": 0, "by a stamp": shard.StampLife} {
		t.Run(name, func(t *testing.T) {
			r := newUniqueRig(t, ample)
			var first atomic.Pointer[wire.Message]
			r.nodes[1].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
				if !first.CompareAndSwap(nil, m) {
					return fake.Respond, nil
				}
				r.store.Leap(time.Hour)
				return fake.HangUp, nil
			})

			w, began := NextWave(nil, 1), host.Clock()
			w.Operations[0] = r.write(shard.Create, r.ada, "")
			given := int64(0)
			if stampLife != 0 {
				given = ClusterClock(r.router, began) + stampLife
			}
			w.Expiry = given
			got := Do(r.router, w, began)[0].Outcome

			if !errors.Is(got.Err, ErrDeadline) || got.UncertainAttempts == 0 || host.Clock()-began >= int64(ample) {
				t.Errorf("got %+v, want an uncertain failure before the gateway's own deadline", got)
			}
			latest := host.Clock() + fake.ClockOffset + shard.WriteLife
			if w.Expiry > latest || (given != 0 && w.Expiry != given) {
				t.Errorf("got the expiry %d, given %d; want it before %d", w.Expiry, given, latest)
			}
			for _, n := range r.nodes {
				for _, m := range n.Requests() {
					if m.Deadline > w.Expiry || m.Earliest < w.Expiry-shard.RememberFor {
						t.Errorf("got the period %d to %d for the expiry %d", m.Earliest, m.Deadline, w.Expiry)
					}
				}
			}
			if NextWave(&Wave{Operations: w.Operations, Expiry: w.Expiry}, 1).Expiry != 0 {
				t.Error("the next request inherits the expiry")
			}
		})
	}
}

// A write with a fresh stamp reaches a gateway that was paused. The first refusal makes it read the clock again.
func TestAWriteSurvivesALeapBeforeItsExpiry(t *testing.T) {
	r := newUniqueRig(t, time.Second)
	r.store.Leap(time.Minute)

	w := NextWave(nil, 1)
	w.Operations[0] = r.write(shard.Create, r.ada, "")
	w.Expiry = host.Clock() + fake.ClockOffset + int64(time.Minute) + shard.StampLife
	if got := Do(r.router, w, host.Clock())[0].Outcome; got.Err != nil {
		t.Error(got.Err)
	}
}

// A rejection proves that an abandoned attempt will never start only if the leader's clock is past its deadline.
func TestAnAttemptStartsAfterThoseThatItAbandons(t *testing.T) {
	const s, offset = int64(time.Second), fake.ClockOffset
	link, w := testLink(), &Wave{}
	var open []attempt
	for _, c := range []struct {
		sent, startBy, leap, earliest, deadline int64
	}{
		{sent: 0, startBy: 2 * s, earliest: -s, deadline: 2 * s},
		{sent: s, startBy: 4 * s, earliest: -s, deadline: 4 * s},
		{sent: 2 * s, startBy: 3 * s, earliest: 2*s + 1, deadline: 3 * s},
		{sent: 4 * s, startBy: 5 * s, leap: 60 * s, earliest: 4*s + 1, deadline: shard.WriteLife},
	} {
		want := shard.Period{Earliest: offset + c.earliest, Deadline: offset + c.deadline}
		link.shared.Store(&clockOffset{by: offset + c.leap, isConnected: true})
		a := attempt{sent: c.sent, startBy: c.startBy}
		if a.period = periodAt(link, w, a, open); a.period != want {
			t.Errorf("attempt %d: got %+v, want %+v", len(open), a.period, want)
		}
		open = append(open, a)
	}
}
