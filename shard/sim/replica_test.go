package sim

import (
	"cmp"
	"fmt"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
)

// tell delivers an event from a lease session to a replica. Events from one session arrive in order.
func (w *simWorld) tell(n *simNode, peer int, e *replica.Event) {
	p := &n.disk.lanes[peer]
	*p = max(*p+1, w.now+w.delay(ms/5))
	w.on(n, *p-w.now, func() { w.step(n, e) })
}

// hold queues an event while the replica loop hangs. The events are delivered in order when it resumes.
func (w *simWorld) hold(n *simNode, e *replica.Event) {
	n.queued = append(n.queued, e)
	if len(n.queued) > 1 {
		return
	}
	var goOn func()
	goOn = func() {
		if w.now < n.held[1] {
			w.on(n, n.held[1]-w.now, goOn)
			return
		}
		queued := n.queued
		n.queued = nil
		for _, e := range queued {
			w.step(n, e)
		}
	}
	w.on(n, n.held[1]-w.now, goOn)
}

// step delivers an event to a replica. A get or a write reads its data before the clock is sampled (rule R1).
func (w *simWorld) step(n *simNode, e *replica.Event) {
	r := n.replicas[e.Shard]
	if r == nil {
		return
	}
	e.OldPeer = w.plan.oldPeers
	if w.now < n.held[1] || len(n.queued) > 0 {
		w.hold(n, e)
		return
	}
	e.Now = w.clock(n)
	if e.Kind == replica.WriteAsked && e.Began == 0 {
		if n.disk.shards[e.Shard].rotten {
			w.feelRot(n, e.Shard)
		}
		e.Current, e.Exists = w.lookUp(n, e.Shard, e.Change.ID)
		e.Unread = w.misses(n, e.Shard, e.Change.ID)
	}
	e.More = w.plan.joined && e.Kind == replica.WriteAsked && e.Change.Request[1]%2 == 0
	if e.More { // writes that arrive meanwhile join the batch
		w.on(n, ms/5, func() { w.step(n, &replica.Event{Kind: replica.Ticked, Shard: e.Shard}) })
	}
	if e.Kind == replica.ScrubDue || e.Kind == replica.ScrubCame {
		e.Users = uint64(n.users[e.Shard])
	}
	before := *r
	var out []replica.Effect
	*r, out = replica.Step(*r, e, nil)
	if err := replica.CheckStep(&before, r); err != nil {
		w.fail("node %d shard %d: invariant violated: %v", n.number, e.Shard, err)
	}
	if w.observer != nil {
		w.observer(n, fmt.Sprint("replica ", e.Shard), e, out)
	}
	if w.trace != nil && (w.only < 0 || w.only == e.Shard) {
		w.note("node %d shard %d %s", n.number, e.Shard, tellStep(r, e, out))
	}
	w.dispute = cmp.Or(w.dispute, r.Scrub.Dispute)
	w.checkBounds(n, r)
	if e.Kind == replica.SnapshotEnded && r.Log.Submitted > before.Log.Submitted {
		w.checkSnapshotWindow(n, e.Shard)
	}
	for k := range out {
		w.act(n, e.Shard, &out[k])
	}
}

func (w *simWorld) act(n *simNode, s int, fx *replica.Effect) {
	peer := w.peerOf(n, s)
	switch fx.Kind {
	case replica.Answer:
		w.answer(n, fx.Caller, fx.Reply)
	case replica.Relay:
		w.relay(n, peer, fx)
	case replica.TakeBackRelayed:
		w.reclaim(n, peer, s)
	case replica.Persist, replica.Wipe, replica.Drop, replica.PersistRecords, replica.PersistWindow,
		replica.PersistHistory:
		w.persist(n, s, fx)
	case replica.ReadUser:
		w.readUser(n, fx)
	case replica.TryReading:
		id := fx.Asked.Change.ID
		w.on(n, replica.ReadAgainAfter, func() {
			w.step(n, &replica.Event{Kind: replica.ReadDue, Shard: s, Change: shard.Change{ID: id}})
		})
	case replica.SendAsk:
		w.toBackup(n, peer, fx.Stream, replica.Event{Kind: replica.PositionAsked, Shard: s, Stream: fx.Stream,
			Epoch: fx.Epoch})
	case replica.SendAppend:
		w.toBackup(n, peer, fx.Stream, replica.Event{Kind: replica.EntriesCame, Shard: s, Epoch: fx.Epoch,
			Entries: fx.Entries,
			Applied: fx.Applied})
	case replica.SendApplied:
		w.toBackup(n, peer, fx.Stream, replica.Event{Kind: replica.LeaderTold, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN})
	case replica.SendStored:
		w.toLeader(fx.Caller.(*simStream), replica.Event{Kind: replica.PeerStored, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN})
	case replica.SendStoredPiece:
		w.toLeader(fx.Caller.(*simStream), replica.Event{Kind: replica.PeerStoredPiece, Shard: s, Epoch: fx.Epoch})
	case replica.SendPosition:
		w.toLeader(fx.Caller.(*simStream), replica.Event{Kind: replica.PeerPosition, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN,
			LastEpoch: fx.LastEpoch})
	case replica.SendStreamError:
		w.toLeader(fx.Caller.(*simStream), replica.Event{Kind: replica.PeerStreamError, Shard: s, Epoch: fx.Epoch,
			Reason: fx.Reply.Reason, Broken: fx.Reply.Refusal == shard.Unavailable})
	case replica.Feed:
		w.seen["repair: fed from the WAL"]++
		w.moment(feeding, n.number, peer)
		r := n.replicas[s]
		w.addRepair(n, peer, simRepair{shard: s, effect: *fx,
			ages: replica.AgesOf(r.Log.Window.Chunks, r.Log.Applied, w.clock(n))})
	case replica.FeedSnapshot:
		w.seen["repair: snapshot"]++
		w.moment(snapshots, n.number, peer)
		w.addRepair(n, peer, simRepair{shard: s, effect: *fx})
	case replica.FeedNext:
		w.addRepair(n, peer, n.repairing[s])
	case replica.FeedOver:
		n.repairs[peer] = shard.EndRepair(n.repairs[peer], s)
		w.feedOn(n, peer)
	case replica.BreakStream:
		w.seen["repair: stream begins anew"]++
		if s := n.links[peer]; s != nil && s.number == fx.Stream {
			w.sever(s)
		}
	case replica.SendScrub:
		w.sendScrub(n, s, fx)
	case replica.ScanShard:
		w.scanShard(n, s, fx)
	case replica.SetAlarm:
		w.on(n, replica.TellEvery, func() { w.step(n, &replica.Event{Kind: replica.Ticked, Shard: s}) })
	case replica.Notify:
		notice, epoch, lacked := fx.Notice, fx.Epoch, shard.Position{Epoch: fx.LastEpoch, LSN: fx.LSN}
		if a, aimed := map[shard.Notice]aim{shard.AckRequired: flipped, shard.CaughtUp: wished,
			shard.Drained: drained}[notice]; aimed {
			w.moment(a, n.number, peer)
		}
		at := &n.disk.wants[peer] // notices from replicas to a lease session arrive in order
		*at = max(*at+1, w.now+w.delay(ms/5))
		w.on(n, *at-w.now, func() {
			w.stepSession(n, peer, &lease.Event{Kind: lease.NoticeGiven, Shard: s, Epoch: epoch, Notice: notice,
				Lacked: lacked})
		})
	}
}

func (w *simWorld) peerOf(n *simNode, s int) int {
	first, second := shard.Pair(w.plan.layout, s)
	return first + second - n.number
}

// persist submits a replica's effect to the disk, and updates the user counts as a real node does.
func (w *simWorld) persist(n *simNode, s int, fx *replica.Effect) {
	part := simPart{shard: s, effect: *fx}
	n.counts[s] = n.counts[s].handed(fx)
	switch fx.Kind {
	case replica.Persist:
		for i := range fx.Entries {
			switch fx.Entries[i].Result {
			case shard.Created:
				n.users[s]++
			case shard.Deleted:
				n.users[s]--
			}
		}
	case replica.Wipe, replica.Drop:
		n.users[s] = 0
		w.moment(filling, n.number, w.peerOf(n, s))
	case replica.PersistRecords:
		n.users[s] += len(fx.Records)
	}
	w.write(n, part)
}
