package leadership

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/links"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire/textapi"
)

const (
	// unreachableAfter is how long a disconnected peer still counts as reachable. It leaves time to reconnect.
	unreachableAfter = 4 * links.MaxRedialDelay

	firstWaitLog = time.Second // most handovers are over by then
	waitLogEvery = 10 * time.Second

	pollTransfersEvery = 5 * time.Millisecond
	goodbyeFlushTime   = 20 * time.Millisecond // lets the queued frames go out before the process exits
)

// HandOver prepares a graceful shutdown. It transfers leadership to the backups, and waits for that while waiting can
// help, or until abort is closed. Then it stops serving, and says goodbye to the neighbours, so that
// they can continue without this node at once.
func HandOver(wiring *bus.Wiring, abort <-chan struct{}) {
	node := &wiring.Node
	loops := &wiring.Replicas
	peers := &wiring.Peers

	done := make(chan struct{})
	defer close(done)
	for peer, slot := range node.Roster.Load().Slots {
		if peer != node.Self && slot.Status != shard.SlotEmpty {
			go watchOpening(wiring, peer, slot, done)
		}
	}

	close(wiring.Stopping)
	peers.Leases.Commands <- lease.LeaveAsked
	reasons, replaced := awaitTransfers(node, loops, peers, abort)

	stopReplicas(node, loops)
	peers.Leases.Commands <- lease.GoodbyeAsked
	time.Sleep(goodbyeFlushTime)

	led := ledShards(bus.InspectReplicas(loops), node.Self)
	logHandover(node.Log, led, replaced, strings.Join(reasons, "; "))
}

// logHandover logs what becomes of the shards that this node still seems to lead. Its views of those in replaced (see
// lease.SelfReplaced) may be outdated, so they are no evidence of an outage.
func logHandover(log *slog.Logger, led, replaced []int, reasons string) {
	stranded := slices.DeleteFunc(slices.Clone(led), func(s int) bool { return slices.Contains(replaced, s) })

	switch {
	case len(stranded) > 0:
		log.Warn("handover incomplete: these shards may be unavailable until this node restarts",
			"shards", stranded, "reasons", reasons)
	case len(led) > 0:
		log.Info("handover left to the other nodes; tandem status shows who leads these shards",
			"shards", led, "reasons", reasons)
	default:
		log.Info("handover complete")
	}
}

// awaitTransfers waits until no shard that this node leads or witnesses can gain from more time (rule R104),
// --handover-timeout has passed, or abort is closed. It returns why shards still need the node, and the shards whose
// obstacle is lease.SelfReplaced.
func awaitTransfers(node *bus.Node, loops *bus.Replicas, peers *bus.Peers,
	abort <-chan struct{}) (reasons []string, replaced []int) {
	started := time.Now()
	polled := host.Clock()
	logAfter := firstWaitLog
	waited := make([]lease.Waited, node.Layout.Shards)

	for time.Since(started) < node.Config.HandoverTimeout && !host.Await(abort, pollTransfersEvery) {
		now := host.Clock()
		elapsed := min(now-polled, int64(links.MaxRedialDelay)) // a pause of this process says nothing about its peers
		polled = now

		sessions := bus.Query(peers.Leases.Inspect)
		var awaited []int
		reasons, replaced = nil, nil
		for _, info := range bus.InspectReplicas(loops) {
			r := &info.State
			if !isNeeded(r, node.Self) {
				continue
			}

			obstacle, culprit := findObstacle(peers, sessions, r, node.Self, now)
			if obstacle == lease.SelfReplaced {
				replaced = append(replaced, r.Shard)
			}

			if lease.KeepsWaiting(&waited[r.Shard], obstacle, elapsed, int64(unreachableAfter)) {
				awaited = append(awaited, r.Shard)
			}
			if reason := bus.NodeName(node, culprit) + ": " + string(obstacle); !slices.Contains(reasons, reason) {
				reasons = append(reasons, reason)
			}
		}

		if len(awaited) == 0 {
			break
		}
		if time.Since(started) >= logAfter {
			logAfter = time.Since(started) + waitLogEvery
			slices.Sort(awaited)
			node.Log.Info("waiting to hand shards over; a second SIGTERM or SIGINT ends the wait",
				"shards", awaited, "reasons", strings.Join(reasons, "; "), "timeout", node.Config.HandoverTimeout)
		}
	}

	return reasons, replaced
}

// isNeeded reports whether a shard depends on this node, as its leader or its witness.
func isNeeded(r *replica.State, self int) bool {
	return r.Known && (r.View.Leader == self || shard.IsWitness(r.View, self))
}

// findObstacle returns what keeps a shard from doing without this node, and the node that is the cause.
func findObstacle(peers *bus.Peers, sessions map[int]lease.Session, r *replica.State, self int, now int64) (
	obstacle lease.Obstacle, culprit int) {
	witness := shard.IsWitness(r.View, self)

	backup := sessions[r.View.Backup]
	contact := contactWith(peers, r.View.Backup, now)
	contact.Stuck = replica.CannotRepair(r)
	contact.Suffices = r.View.InSync || witness
	obstacle = lease.ObstacleTo(&backup, contact, now)
	culprit = r.View.Backup

	// A witness depends on both replicas.
	if witness {
		leader := sessions[r.View.Leader]
		contact = contactWith(peers, r.View.Leader, now)
		contact.Suffices = true
		toLeader := lease.ObstacleTo(&leader, contact, now)
		obstacle = lease.WitnessObstacle(toLeader, obstacle)
		if obstacle == toLeader {
			culprit = r.View.Leader
		}
	}

	if obstacle == lease.SelfSuspended || obstacle == lease.SelfReplaced {
		culprit = self
	}

	return obstacle, culprit
}

// watchOpening polls the status of a peer while it is disconnected. Nothing else tells a peer that is replaying its WAL
// from a frozen one, because neither responds to a handshake.
func watchOpening(wiring *bus.Wiring, peer int, slot shard.Slot, done <-chan struct{}) {
	for ended := false; !ended; ended = host.Await(done, links.MaxRedialDelay) {
		var status textapi.Status
		if !bus.Connected(wiring.Links, peer) {
			status, _ = bus.QueryPeer(wiring, slot) // a peer that does not respond is not opening
		}
		isStuck := status.Cause != ""
		wiring.Replaying[peer].Store(status.Opening && !isStuck)
	}
}

// contactWith returns the signs of life of a peer.
func contactWith(peers *bus.Peers, peer int, now int64) lease.Contact {
	calledAt := peers.CalledAt[peer].Load()

	return lease.Contact{
		Connected: bus.Connected(peers.Links, peer),
		Calls:     calledAt != 0 && now-calledAt < int64(unreachableAfter),
		Opening:   peers.Replaying[peer].Load(),
	}
}

// stopReplicas tells all replicas to stop serving, and waits until they have.
func stopReplicas(node *bus.Node, loops *bus.Replicas) {
	for s := range node.Layout.Shards {
		loops.ByShard[s].In <- []*replica.Event{{Kind: replica.NodeStopping, Shard: s}}
	}

	for stopped := false; !stopped; {
		stopped = true
		for _, info := range bus.InspectReplicas(loops) {
			stopped = stopped && info.State.Stopping
		}

		time.Sleep(time.Millisecond)
	}
}

// ledShards returns the shards that this node leads according to infos, in ascending order.
func ledShards(infos []bus.ReplicaInfo, self int) []int {
	var led []int
	for _, info := range infos {
		if info.State.Known && info.State.View.Leader == self {
			led = append(led, info.State.Shard)
		}
	}
	slices.Sort(led)

	return led
}
