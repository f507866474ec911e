package chaos

import (
	"testing"

	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/target"
)

func TestTheBudgetAppliesOnceTheGatewayIsBack(t *testing.T) {
	o := load.Outcome{Events: []load.Event{
		{Kind: fault.KindHalfway, At: 10},
		{Kind: fault.KindHalfway, At: 12, Heal: true},
		{Kind: fault.KindHalfway, At: 20, Took: 5, Heal: true},
		{Kind: "kill", At: 40},
	}}

	for _, c := range []struct {
		late   target.Sample
		exempt int
	}{
		{target.Sample{Sent: 9, Done: 12, Failed: true}, 1},
		{target.Sample{Sent: 24, Done: 26, Failed: true}, 1},
		{target.Sample{Sent: 26, Done: 30, Failed: true}, 0},
		{target.Sample{Sent: 1, Done: 9, Failed: true}, 0},
		{target.Sample{Sent: 24, Done: 30}, 0},
	} {
		c.late.Blame = cluster.OfTarget
		o.Tally.Late = []target.Sample{c.late}
		if got := failedWithoutGateway(o); got != c.exempt {
			t.Errorf("%+v: got %d, want %d", c.late, got, c.exempt)
		}
	}
}
