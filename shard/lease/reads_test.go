package lease

import (
	"testing"

	"tandem/shard"
	"tandem/shard/diskhealth"
)

// A leader that cannot read its data hands the shard over, provided that its backup requests leases. A backup that
// cannot read its own data requests no leases.
func TestLeaderThatCannotReadHandsOver(t *testing.T) {
	for name, c := range map[string]struct {
		trouble Event
		asks    bool // the backup requests leases
	}{
		"a read hangs":                  {Event{Kind: ReadsChanged, Disk: diskhealth.Slow}, true},
		"a read fails":                  {Event{Kind: NoticeGiven, Notice: shard.ReadsFail}, true},
		"the backup cannot read either": {Event{Kind: ReadsChanged, Disk: diskhealth.Slow}, false},
	} {
		p, claims := sessionAt(0, inSync, 1000*ms), []Claim{{0, inSync.Epoch}}
		pass := func(from, to int64, asked []Claim) (drains int) {
			for now := from; now < to; now += 10 * ms {
				var out []Effect
				p, out = stepAll(p, Event{Kind: Ticked, Now: now},
					Event{Kind: PingReceived, Store: 7, Start: 1, At: now, Claims: asked, Now: now},
					Event{Kind: PongReceived, Store: 7, At: now, Claims: claims, Now: now})
				n, _ := countEffects(out, TellDrain)
				drains += n
			}
			return drains
		}
		if n := pass(1000*ms, 1100*ms, claims); n != 0 {
			t.Errorf("%s: got %d handovers before any read problem, want none", name, n)
		}
		c.trouble.Now = 1101 * ms
		p, _ = stepAll(p, c.trouble)
		asked := claims
		if !c.asks {
			asked = nil
		}
		if n := pass(1110*ms, 1150*ms, asked); n > 0 != c.asks {
			t.Errorf("%s: got %d TellDrain effects, want a handover: %v", name, n, c.asks)
		}
		backup, _ := stepAll(sessionAt(1, inSync, 1000*ms), c.trouble)
		_, out := stepAll(backup, Event{Kind: Ticked, Now: 1120 * ms})
		if n, ping := countEffects(out, SendPing); n != 1 || len(ping.Claims) > 0 {
			t.Errorf("%s: a backup that cannot read requested leases %+v, want one ping without requests", name, ping.Claims)
		}
	}
}
