package main

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"tandem/shard"
	"tandem/wire/proc"
)

// overview is the whole cluster as an operator wants to see it: GET /status answers it, and the console shows it.
type overview struct {
	At         time.Time         `json:"at"`
	Health     string            `json:"health"` // well, degraded or down
	Build      string            `json:"build"`  // of the gateway
	Wrong      []finding         `json:"wrong"`
	Open       []string          `json:"open"` // what strangers could do, by process; that is no fault
	Nodes      []nodeOverview    `json:"nodes"`
	Shards     []shardOverview   `json:"shards"`
	Changes    []changesOverview `json:"changes"` // of views, the newest first
	Operations []operationRate   `json:"operations"`

	OneReplica *oneReplicaOverview `json:"oneReplica,omitempty"` // nil if no node reports it
}

// nodeOverview is a node: what it says of itself, and how it is seen from here.
type nodeOverview struct {
	Name   string        `json:"name"`
	State  string        `json:"state"` // live, suspect or dead
	Reason string        `json:"reason,omitempty"`
	Build  string        `json:"build,omitempty"`
	Leads  int           `json:"leads"`
	Backs  int           `json:"backs"`
	Lacks  []checkResult `json:"lacks"` // the checks that do not hold
	Disk   diskStatus    `json:"disk"`
	Repair repairStatus  `json:"repair"`

	OneReplica *oneReplicaStatus `json:"oneReplica,omitempty"` // nil if the node does not report it
}

// diskStatus is what a node says of its disk, in bytes.
type diskStatus struct {
	State string `json:"state"`
	Free  uint64 `json:"free"`
	Size  uint64 `json:"size"`
}

// repairStatus is how far a node's copies are brought in sync again. Done is 1 when all are.
type repairStatus struct {
	Shards      int     `json:"shards"` // that are not in sync
	Done        float64 `json:"done"`
	ToGo        uint64  `json:"toGo"` // writes, as far as they are known
	SecondsLeft float64 `json:"secondsLeft"`
}

// shardOverview is a shard, as the views and its leader have it.
type shardOverview struct {
	Shard  int    `json:"shard"`
	Leader string `json:"leader"`
	Backup string `json:"backup"`
	InSync bool   `json:"inSync"`
	Epoch  uint64 `json:"epoch"`
	LSN    uint64 `json:"lsn"`
	Users  uint64 `json:"users"`
	Lag    uint64 `json:"lag"` // writes that the backup has not stored
	Served bool   `json:"served"`
	Reason string `json:"reason,omitempty"` // why it is not, or why its backup does not store
	// its leader did not report it, so Users is 0 whatever the shard holds
	UsersUnknown bool `json:"usersUnknown,omitempty"`
	// it is not served, for so short a time that its leadership may just be moving
	Moving bool `json:"moving,omitempty"`

	Scrubbed time.Time `json:"scrubbed,omitzero"` // when its two replicas were last compared
	Differs  string    `json:"differs,omitempty"` // how they differ
}

// changesOverview is a change of the views of some shards at once.
type changesOverview struct {
	At     time.Time `json:"at"`
	Reason string    `json:"reason"`
	Shards []int     `json:"shards"`
	Leader string    `json:"leader"`
	Backup string    `json:"backup"`
}

// The times of overviews.
const (
	overviewEvery = 500 * time.Millisecond // while somebody watches
	askNodeFor    = 400 * time.Millisecond // for all that a node is asked
	changesMost   = 60                     // lines of changes that are shown
	changesWithin = 500 * time.Millisecond // of the same kind are one line
	movesWithin   = time.Second            // a shard is served again when its leadership moves
)

// watch is somebody who wants overviews, or no longer does. Out has one slot: the newest wins.
type watch struct {
	out  chan []byte
	over bool
}

// survey is what the stages of an overview know.
type survey struct {
	wiring  *wiring
	set     viewSet
	links   []nodeHealth
	reports []nodeReport
	rates   rateHistory
	stands  map[int]time.Time // by shard: since when nobody has served it
	o       overview
}

// surveyStages make an overview. The list never changes.
var surveyStages = [...]func(survey) survey{askNodes, describeNodes, describeShards, ageStanding, describeRepairs,
	describeChanges, measureRates, judgeCluster}

// runOverview is the loop that makes overviews while somebody wants them, one for all who do: nobody else asks the
// nodes for it, however many consoles are open, and no request waits for it.
func runOverview(wiring *wiring) {
	watchers, ticks := map[chan []byte]bool{}, time.NewTicker(overviewEvery)
	s, newest := survey{wiring: wiring}, []byte(nil) // newest: nil while nobody has been told yet of those who watch
	for {
		tick := ticks.C
		if len(watchers) == 0 {
			tick = nil
		}
		select {
		case w := <-wiring.Watches:
			if watchers[w.out] = true; w.over {
				delete(watchers, w.out)
				if len(watchers) == 0 {
					newest, s.stands = nil, nil
				}
				continue
			}
			if newest != nil && time.Since(s.o.At) < overviewEvery { // however many ask
				w.out <- newest
				continue
			}
		case <-tick:
		}
		s.set, s.links, s.o = currentViews(wiring.Views), askLinks(wiring), overview{At: time.Now(), Build: proc.Build()}
		for _, stage := range surveyStages {
			s = stage(s)
		}
		if newest == nil && slices.ContainsFunc(s.o.Shards, isMoving) {
			continue // nobody can tell yet whether it is served again at once: who asks only once waits
		}
		text := bytes.Buffer{}
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(s.o); err != nil {
			wiring.Log.Error("an overview cannot be written", "error", err)
			continue
		}
		newest = text.Bytes()
		for out := range watchers {
			select {
			case <-out:
			default:
			}
			out <- newest
		}
	}
}

// describeNodes says how each node is.
func describeNodes(s survey) survey {
	s.o.Open = []string{}
	if open := openTo(s.wiring.Config); open != "" {
		s.o.Open = append(s.o.Open, "this gateway: "+open)
	}
	for i, m := range s.wiring.Members {
		report, link := s.reports[i], s.links[i]
		n := nodeOverview{Name: m.Name, State: "live", Build: report.Status.Build, Leads: report.Status.Leads,
			Backs: report.Status.Backs, Disk: report.Status.Disk, Lacks: []checkResult{},
			OneReplica: report.Status.OneReplica}
		for _, check := range report.Status.Checks {
			if !check.OK {
				n.Lacks = append(n.Lacks, check)
			}
		}
		switch {
		case !link.Up && report.Err != nil:
			n.State, n.Reason = "dead", link.Reason
		case !link.Up:
			n.State, n.Reason = "suspect", link.Reason
		case report.Err != nil:
			n.State, n.Reason = "suspect", "it does not say how it is: "+report.Err.Error()
		case !report.Status.Ready:
			n.State, n.Reason = "suspect", "it is not ready"
		}
		if open := report.Status.TLS.Open; open != "" {
			s.o.Open = append(s.o.Open, m.Name+": "+open)
		}
		s.o.Nodes = append(s.o.Nodes, n)
	}
	s.o.OneReplica = clusterOneReplica(s.o.Nodes)
	return s
}

// describeShards says who holds each shard, and how far.
func describeShards(s survey) survey {
	for i, v := range s.set.Views {
		o := shardOverview{Shard: i, Leader: s.wiring.Members[v.Leader].Name, Backup: s.wiring.Members[v.Backup].Name,
			InSync: v.InSync, Epoch: v.Epoch, Served: s.links[v.Leader].Up, Reason: s.links[v.Leader].Reason,
			UsersUnknown: true}
		for _, h := range s.reports[v.Leader].Shards {
			if h.Shard == i && h.Role == "leader" {
				o.LSN, o.Users, o.Lag = h.LSN, h.Users, h.Lag
				o.UsersUnknown = false
				o.Served, o.Reason = o.Served && !h.Stands, h.Error
			}
			if h.Shard == i && h.Role == "unknown" { // it has not learnt the views since it started
				o.Served, o.Reason = false, h.Error
			}
		}
		for _, h := range slices.Concat(s.reports[v.Leader].Shards, s.reports[v.Backup].Shards) {
			if h.Shard == i && h.Scrubbed.After(o.Scrubbed) {
				o.Scrubbed = h.Scrubbed
			}
			if h.Shard == i && o.Differs == "" {
				o.Differs = h.Differs
			}
		}
		s.o.Shards = append(s.o.Shards, o)
	}
	return s
}

func isMoving(one shardOverview) bool { return one.Moving }

// ageStanding tells which shards stand still for so short a time that it may pass by itself.
func ageStanding(s survey) survey {
	before := s.stands
	s.stands = map[int]time.Time{}
	for i := range s.o.Shards {
		one := &s.o.Shards[i]
		if one.Served {
			continue
		}
		since, known := before[one.Shard]
		if !known {
			since = s.o.At
		}
		s.stands[one.Shard], one.Moving = since, s.o.At.Sub(since) < movesWithin
	}
	return s
}

// describeRepairs says how far each node's copies are in sync again.
func describeRepairs(s survey) survey {
	for i := range s.o.Nodes {
		r, held, done := &s.o.Nodes[i].Repair, 0.0, 0.0
		for _, one := range s.o.Shards {
			if one.Leader != s.o.Nodes[i].Name && one.Backup != s.o.Nodes[i].Name {
				continue
			}
			held++
			if one.InSync || one.Leader == s.o.Nodes[i].Name {
				done++
				continue
			}
			r.Shards++
			r.ToGo += one.Lag
			for _, report := range s.reports {
				at := slices.IndexFunc(report.Repairs, func(p nodeRepair) bool { return p.Shard == one.Shard })
				if at >= 0 {
					p := report.Repairs[at]
					done += float64(p.Done) / float64(p.Done+p.ToGo+1)
					r.SecondsLeft = max(r.SecondsLeft, p.SecondsLeft)
				}
			}
		}
		r.Done = done / max(held, 1)
	}
	return s
}

// describeChanges lists the newest changes of views.
func describeChanges(s survey) survey {
	all := groupChanges(s.wiring.Members, s.set.History)
	s.o.Changes = all[:min(len(all), changesMost)]
	return s
}

// groupChanges makes one change of those that are of the same kind, nodes and time. The newest comes first.
func groupChanges(members []member, history []viewChange) []changesOverview {
	groups := []changesOverview{}
	for _, c := range slices.Backward(history) {
		one := changesOverview{c.At, shard.ChangeNames[c.Change], []int{c.Shard}, members[c.View.Leader].Name,
			members[c.View.Backup].Name}
		at := slices.IndexFunc(groups, func(o changesOverview) bool {
			return o.Reason == one.Reason && o.Leader == one.Leader && o.Backup == one.Backup && o.At.Sub(one.At) < changesWithin
		})
		if at >= 0 {
			groups[at].Shards = append(groups[at].Shards, c.Shard)
		} else {
			groups = append(groups, one)
		}
	}
	return groups
}
