package leadership

import (
	"math"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/views"
	"tandem/wire/host"
)

// leaseInput is an event for one lease session, or for all of them. A session exchanges leases with one neighbour.
type leaseInput struct {
	peer  int // the session's peer, allSessions or shardsSession
	event lease.Event
	conn  *bus.Conn // if the event is a ping, the connection on which it arrived
}

// Values of leaseInput.peer.
const (
	allSessions   = -1
	shardsSession = -2 // the session with the node that has the other replica of the event's shard
)

// RunLeases owns the lease sessions, one for each neighbour. A session requests and grants leases, and proposes new
// views. Replicas learn of views and leases only through this loop, so a replica never acts on a view before the leases
// that this node has granted are taken into account (rules R3, R5, R36).
func RunLeases(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, sessions lease.Sessions) {
	loop := peers.Leases

	var (
		inputs  []leaseInput
		effects []lease.Effect
		cluster views.State // the latest
		// probing lists the peers whose sessions wait for the result of a disk probe, oldest request first.
		probing      []int
		nextTicks    [shard.MaxNodes]int64 // by peer: when its session needs a tick, in ns on the node's clock
		timerAt      int64                 // when the timer will fire
		backlogSince int64                 // time at which events began to queue at a replica loop; 0 if none are queued
	)
	timer := time.NewTimer(0)

	for {
		inputs = inputs[:0]

		select {
		case <-timer.C:
			inputs = appendTicks(inputs, sessions, &nextTicks, max(timerAt, host.Clock()))
			timerAt = math.MaxInt64
		case received := <-loop.In:
			inputs = append(inputs, leaseInput{received.Peer, received.Event, received.Conn})
		case notices := <-loop.Notices:
			for _, notice := range notices {
				inputs = append(inputs, leaseInput{peer: shardsSession, event: notice})
			}
		case state := <-loop.Disk:
			inputs = append(inputs, leaseInput{peer: allSessions, event: lease.Event{Kind: lease.DiskChanged, Disk: state}})
		case state := <-loop.Reads:
			inputs = append(inputs, leaseInput{peer: allSessions, event: lease.Event{Kind: lease.ReadsChanged, Disk: state}})
		case command := <-loop.Commands:
			inputs = append(inputs, leaseInput{peer: allSessions, event: lease.Event{Kind: command}})
		case elected := <-peers.Views.Elected:
			kind := lease.RaftLost
			if elected {
				kind = lease.RaftElected
			}
			inputs = append(inputs, leaseInput{peer: allSessions, event: lease.Event{Kind: kind}})
		case state := <-peers.Views.States[bus.ForLeases]:
			cluster = state
			sessions[node.Self].Version = state.Version
			lease.Assign(sessions, node.Self, state.Views, &state.Topology, host.Clock())
			learnt := lease.Event{Kind: lease.ViewsLearnt, Views: state.Views, Topology: state.Topology,
				Version: state.Version}
			inputs = append(inputs, leaseInput{peer: allSessions, event: learnt})
		case <-loop.Probed:
			inputs = append(inputs, leaseInput{peer: probing[0], event: lease.Event{Kind: lease.Probed}})
			probing = probing[1:]
		case reply := <-loop.Inspect:
			reply <- copySessions(sessions)
		}

		for i := range inputs {
			in := &inputs[i]
			e := &in.event
			if in.peer == shardsSession {
				in.peer = lease.Holder(sessions, e.Shard)
			}

			for peer, session := range sessions {
				if session == nil || in.peer != peer && in.peer != allSessions {
					continue
				}

				e.Now = host.Clock()
				backlogSince = shard.Since(backlogSince, slices.ContainsFunc(loops.Loops, hasLeaseBacklog), e.Now)
				e.Held = backlogSince
				lease.Describe(sessions, peer, e)
				if e.Kind == lease.ViewsLearnt {
					e.Store = cluster.Members[peer]
				}

				*session, effects = lease.Step(*session, e, effects[:0])

				if slices.ContainsFunc(effects, isProbe) {
					probing = append(probing, peer)
				}
				publishSlack(loop, peer, time.Duration(session.Slack))
				notifyReplicas(loops, applyLeaseEffects(node, storage, peers, peer, in.conn, &cluster, effects))
				clear(effects)

				due := e.Now + lease.TickAfter(session, e.Now)
				if nextTicks[peer] == 0 || due < nextTicks[peer] {
					nextTicks[peer] = due
				}
			}
		}

		if patience := time.Duration(lease.Patience(sessions)); patience != *loop.Patience.Load() {
			loop.Patience.Store(new(patience))
		}
		if due := earliestTick(sessions, &nextTicks); due < timerAt {
			timerAt = due
			timer.Reset(time.Duration(due - host.Clock()))
		}
	}
}

// appendTicks appends a tick for each session that needs one by now, and clears its time in nextTicks.
func appendTicks(inputs []leaseInput, sessions lease.Sessions, nextTicks *[shard.MaxNodes]int64,
	now int64) []leaseInput {
	for peer, session := range sessions {
		if session != nil && peer != session.Self && nextTicks[peer] <= now {
			nextTicks[peer] = 0
			inputs = append(inputs, leaseInput{peer: peer, event: lease.Event{Kind: lease.Ticked}})
		}
	}

	return inputs
}

// earliestTick returns when the next session needs a tick, or math.MaxInt64 if there is no session.
func earliestTick(sessions lease.Sessions, nextTicks *[shard.MaxNodes]int64) int64 {
	earliest := int64(math.MaxInt64)
	for peer, session := range sessions {
		if session != nil && peer != session.Self {
			earliest = min(earliest, nextTicks[peer])
		}
	}

	return earliest
}

// hasLeaseBacklog reports whether a replica loop has unread events from the lease loop.
func hasLeaseBacklog(loop *bus.ReplicaLoop) bool { return len(loop.Leases) > 0 }

func isProbe(fx lease.Effect) bool { return fx.Kind == lease.Probe }

// publishSlack tells the links how much to extend their timeouts for a peer.
func publishSlack(loop *bus.LeaseLoop, peer int, slack time.Duration) {
	if old := loop.Slack.Load(); old[peer] != slack {
		all := *old
		all[peer] = slack
		loop.Slack.Store(&all)
	}
}

// copySessions returns the sessions, by peer, in a form that another goroutine may read.
func copySessions(sessions lease.Sessions) map[int]lease.Session {
	copies := map[int]lease.Session{}
	for peer, session := range sessions {
		if session != nil {
			c := *session
			c.Shares, c.Witnessed = nil, nil
			copies[peer] = c
		}
	}

	return copies
}
