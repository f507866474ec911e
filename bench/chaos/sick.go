package chaos

import (
	"fmt"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/load"
)

// sicknesses are the values of --under that apply to one node. The map is read-only. It has no packet loss, because
// the proxies see only streams of bytes.
var sicknesses = map[string]cluster.Condition{
	"flapping":  {Runs: exactly(600 * ms), Pauses: exactly(600 * ms), Flaps: true},
	"freezes":   {Runs: exactly(500 * ms), Pauses: exactly(500 * ms)},
	"distant":   {Network: exactly(150 * ms)},
	"starved":   {Run: 20 * ms, Period: 200 * ms},
	"sick-disk": {Sync: exactly(300 * ms)},
}

func exactly(d time.Duration) cluster.Span { return cluster.Span{Min: d, Max: d} }

// The limits beside a sick node.
const (
	sickOnset   = 2 * time.Second // in which the cluster may find out that a node is sick
	sickSlowest = time.Second
	sickBack    = 10 * time.Second // from the cure until all shards are in sync
)

const sickHelp = `These values of --under make one node of a new cluster sick: a Raft follower and the leader in turn. With --kinds
none, that lasts about 15 s. After the first 2 s, at most 1 % of requests may exceed 250 ms, and none 1 s. With kill,
term or pause, a well node fails too, and requests may be late. Either way, none may fail, no shard may continue on
one disk, and all must be in sync within 10 s of the cure, plus --max-stall.

  flapping   its connections stall for 0.6 of every 1.2 s
  freezes    it is paused for 0.5 of every 1 s
  distant    150 ms each way, also from the gateway
  starved    it runs for 20 of every 200 ms
  sick-disk  0.3 s per sync`

// sickRound is the effect of one sickness.
type sickRound struct {
	Trial    string        `json:"trial"`
	Judged   int           `json:"judged"`   // requests between the onset and the cure; 0 with a second fault
	Late     int           `json:"late"`     // those over the budget
	VeryLate int           `json:"veryLate"` // those over sickSlowest too
	Stalled  int           `json:"stalled"`  // further late ones, which a stall of this machine explains
	Unjudged int           `json:"unjudged"` // late requests outside Judged
	Back     time.Duration `json:"back"`
	MaxBack  time.Duration `json:"maxBack"`
}

func wasWaitedFor(s sickRound) bool { return s.Late*100 > s.Judged || s.VeryLate > 0 }

// addSick adds a round with a sick node to a report, unless the round ended early.
func addSick(r underReport, o load.Outcome, c Command) underReport {
	if len(o.Events) == 0 || o.Events[len(o.Events)-1].Kind != fault.EventCure {
		return r
	}
	cure := o.Events[len(o.Events)-1]

	from, to := o.From+sickOnset, cure.At
	if o.Events[0].Kind != fault.KindNone {
		to = from
	}
	round := sickRound{Trial: cure.Text, Judged: int(c.Rate * (to - from).Seconds()), Back: cure.Took,
		MaxBack: sickBack + c.MaxStall}

	patient := o
	patient.Tally.Budget = max(sickSlowest, o.Tally.Budget)
	for _, s := range o.Tally.Late {
		switch {
		case s.Intended < from || s.Intended >= to:
			round.Unjudged++
		case check.IsExcused(o, s):
			round.Stalled++
		case check.IsExcused(patient, s):
			round.Late++
		default:
			round.Late++
			round.VeryLate++
		}
	}

	r.Sick = append(r.Sick, round)
	return r
}

// sickText describes the rounds with a sick node for a terminal.
func sickText(u underReport, budget time.Duration) (text string) {
	for _, s := range u.Sick {
		text += fmt.Sprintf("sick        %s: in sync %v after the cure\n", s.Trial, load.RoundDuration(s.Back))
		if s.Judged == 0 {
			text += fmt.Sprintf("            exempt: %d requests over %v, with a second fault\n", s.Unjudged, budget)
			continue
		}
		text += fmt.Sprintf("            %d of %d requests over %v, %d of them over %v; exempt: %d during stalls of this "+
			"machine, %d in the first %v or after the cure\n", s.Late, s.Judged, budget, s.VeryLate, sickSlowest, s.Stalled,
			s.Unjudged, sickOnset)
	}
	return text + fmt.Sprintf("under       %s: %d views put a shard on one disk\n", u.Condition, len(u.Alone))
}
