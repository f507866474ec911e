package status

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/metrics"
	"tandem/gateway/router"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// The times of overviews.
const (
	overviewEvery = 500 * time.Millisecond // while somebody watches
	askNodeFor    = 400 * time.Millisecond // for all that a node is asked
	changesMost   = 60                     // lines of changes that are shown
	movesWithin   = time.Second            // a shard is served again when its leadership moves
)

// Monitor queries the nodes over their text ports.
type Monitor struct {
	Subscriptions chan Subscription // subscribes to overviews, and unsubscribes

	router   *router.Router
	certs    certs.Source
	exposure string // what unauthenticated clients could do to this gateway; "" if nothing
	metrics  metrics.Metrics
	log      *slog.Logger
}

// Start starts the loop that builds overviews. exposure says what unauthenticated clients could do to this
// gateway, if anything.
func Start(r *router.Router, source certs.Source, exposure string, m metrics.Metrics, log *slog.Logger) *Monitor {
	started := &Monitor{Subscriptions: make(chan Subscription), router: r, certs: source, exposure: exposure, metrics: m, log: log}
	go runOverview(started)

	return started
}

// Subscription is somebody who wants overviews, or no longer does. Out has one slot: the newest wins.
type Subscription struct {
	Out    chan []byte
	Cancel bool
}

// survey is what the stages of an overview know.
type survey struct {
	monitor *Monitor
	set     router.ViewSet
	links   []api.NodeHealth
	reports []nodeReport
	rates   rateHistory
	stands  map[int]time.Time // by shard: since when nobody has served it
	o       api.Overview
}

// surveyStages make an overview. The list never changes.
var surveyStages = [...]func(survey) survey{askNodes, describeNodes, describeShards, ageStanding, describeRepairs,
	describeChanges, measureRates, judgeCluster}

// runOverview is the loop that makes overviews while somebody wants them, one for all who do: nobody else asks the
// nodes for it, however many consoles are open, and no request waits for it.
func runOverview(monitor *Monitor) {
	watchers, ticks := map[chan []byte]bool{}, time.NewTicker(overviewEvery)
	s, newest := survey{monitor: monitor}, []byte(nil) // newest: nil while nobody has been told yet of those who watch
	for {
		tick := ticks.C
		if len(watchers) == 0 {
			tick = nil
		}
		select {
		case w := <-monitor.Subscriptions:
			if watchers[w.Out] = true; w.Cancel {
				delete(watchers, w.Out)
				if len(watchers) == 0 {
					newest, s.stands = nil, nil
				}
				continue
			}
			if newest != nil && time.Since(s.o.At) < overviewEvery { // however many ask
				w.Out <- newest
				continue
			}
		case <-tick:
		}
		s.set, s.links, s.o = router.CurrentViews(monitor.router.Views), router.NodeStates(monitor.router), api.Overview{At: time.Now(), Build: proc.Build()}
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
			monitor.log.Error("an overview cannot be written", "error", err)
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
	s.o.Exposures = []string{}
	if open := s.monitor.exposure; open != "" {
		s.o.Exposures = append(s.o.Exposures, "this gateway: "+open)
	}
	for i, m := range s.monitor.router.Members {
		report, link := s.reports[i], s.links[i]
		n := api.NodeOverview{Name: m.Name, State: "live", Build: report.Status.Build, Leads: report.Status.Leads,
			Backs: report.Status.Backs, Disk: report.Status.Disk, FailingChecks: []api.CheckResult{},
			OneReplica: report.Status.OneReplica}
		for _, check := range report.Status.Checks {
			if !check.OK {
				n.FailingChecks = append(n.FailingChecks, check)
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
			s.o.Exposures = append(s.o.Exposures, m.Name+": "+open)
		}
		s.o.Nodes = append(s.o.Nodes, n)
	}
	s.o.OneReplica = clusterOneReplica(s.o.Nodes)
	return s
}

// describeShards says who holds each shard, and how far.
func describeShards(s survey) survey {
	for i, v := range s.set.Views {
		o := api.ShardOverview{Shard: i, Leader: s.monitor.router.Members[v.Leader].Name, Backup: s.monitor.router.Members[v.Backup].Name,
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

func isMoving(one api.ShardOverview) bool { return one.Moving }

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
	all := router.GroupChanges(s.monitor.router.Members, s.set.History)
	s.o.Changes = all[:min(len(all), changesMost)]
	return s
}
