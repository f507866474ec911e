package views

import (
	"errors"
	"fmt"

	"tandem/shard"

	"go.etcd.io/raft/v3/raftpb"
)

// Step applies an event to a view service, appends the resulting effects to out, and returns the next state. It is
// deterministic.
//
// Votes, vote requests and acks are sent only after the data that they depend on is stored. Heartbeats and appends do
// not wait for this node's disk. So that a node with an unhealthy disk does not remain the Raft leader, a DiskChanged
// event makes it stop taking part in Raft.
func Step(c Service, e *Event, out []Effect) (Service, []Effect) {
	if c.Over {
		return c, out
	}

	if e.Kind == Ticked {
		c.patience = e.Patience
	}
	c.electionTimeout = electionTimeoutOf(c)
	c.inContact = hasContact(c, e.Now)

	var snapshotErr error
	switch e.Kind {
	case Ticked:
		c = watchPeers(c, e.Now)
		c = tick(c, e.Now)
		c, out = relieveLeader(c, e.Now, out)
		if mayChangeConf(&c, e.Now) {
			steps := nextVoteChange(&c, e.Now)
			c, out = changeVotes(c, steps, e.Now, out)
		}
		if mayChangeConf(&c, e.Now) {
			c = yieldToStalled(c, e.Now)
		}
		c = leaveJoint(c, e.Now)
		c = raiseVersion(c, e.Now)
		c = enableFirstIndexes(c, e.Now)
		c = proposeZones(c, e.Now)
		c = recordProgress(c, e)
		if plans(&c, e.Now) {
			moves := shard.Moves(&c.State.Topology, c.State.Views)
			presence := presenceOf(&c, e.Now)
			step := NextStep(&c.State, moves, presence)
			if len(e.Blocked) > 0 {
				rest := withoutBlocked(c.State, e.Blocked)
				if others := shard.Moves(&rest.Topology, rest.Views); len(others) > 0 {
					step = overtake(&c.State, e.Blocked, NextStep(&rest, others, presence))
				}
			}
			c = takeStep(c, step, e.Now)
		}

	case MessageReceived:
		m, drop := decodeMessage(c, e.Data)
		if m.GetType() == raftpb.MsgSnap {
			_, snapshotErr = readState(m.GetSnapshot().GetData(), c.Layout)
		}
		switch {
		case drop != notDropped:
			c.Dropped[drop]++
		case snapshotErr != nil:
			c.Dropped[DropMalformed]++
		case !allowsMessage(c, m):
			c.Dropped[DropVersion]++
		default:
			c = stepRaft(c, m, e.Now)
		}

	case ProposalAsked:
		if m := proposalMessage(c.Self, e); allowsMessage(c, m) {
			c = stepRaft(c, m, e.Now)
		}

	case JoinAsked:
		c, out = onJoin(c, e, out)

	case StartHeard:
		c = onStartHeard(c, e)

	case PeerGreeted, PeerParted:
		if hasForked(&c.State, e.Tally) {
			c.Over = true
			return c, append(out, Effect{Kind: Forked, To: e.To})
		}
		c = onConnection(c, e)

	case DiskChanged:
		c = onDiskChanged(c, e)

	case Saved:
		var snapshot *raftpb.Snapshot
		c, snapshot, out = onSaved(c, out)
		if snapshot != nil {
			c.State, _ = readState(snapshot.GetData(), c.Layout) // cannot fail: the snapshot was validated on arrival
		}
	}
	c, out = checkIdentity(c, snapshotErr, out)

	// Run Raft until it has no more work, or must wait for the disk.
	for !c.Unhealthy && !c.Over {
		for c.Raft.HasReady() && !c.Over {
			var committed *raftpb.Message
			c, committed, out = drainReady(c, out)

			for _, entry := range committed.GetEntries() {
				var err error
				c, out, err = applyEntry(c, entry, out)
				c, out = checkIdentity(c, err, out)

				// Take a snapshot after each membership change. A new member may need a snapshot, and Raft accepts only
				// one whose configuration includes that member.
				if entry.GetType() != raftpb.EntryNormal && !c.Over {
					_, _ = c.Log.CreateSnapshot(c.State.Index, c.Conf, packNumbers(stateNumbers(c.State)))
				}
			}

			for _, m := range committed.GetResponses() {
				_ = c.Raft.Step(m)
			}
		}

		if c.saving > 0 || len(c.queue) == 0 {
			break
		}

		var state []uint64
		if c.State.Index >= c.snapshotIndex+compactEvery {
			state = stateNumbers(c.State)
		}

		var batch []SavedEntry
		c, batch = buildBatch(c, state)
		if len(batch) > 0 {
			out = append(out, Effect{Kind: Save, Entries: batch})
			break
		}

		// Nothing needs the disk, so the queued messages can be sent now.
		c, _, out = onSaved(c, out)
	}

	return publish(c, out)
}

// publish reports a new cluster state and a new Raft leader. It reports no state until the state is known to include
// every decision from before this process started. To reach that point, publish proposes an entry that records this
// process's start. Once that entry is applied, so are all earlier entries (rule R8).
func publish(c Service, out []Effect) (Service, []Effect) {
	if c.Over {
		return c, out
	}

	active := isMember(c.State.Members, c.Node, c.Self) && !c.Unhealthy
	if active && c.CatchingUp && c.tickedAt >= c.nextStartProposal {
		c.nextStartProposal = c.tickedAt + startEvery
		kind := EntryStart
		if c.Salvaged && c.State.Version >= shard.UniqueSince {
			kind = EntrySalvagedStart
		}
		_ = c.Raft.Propose(packNumbers(entryNumbers(kind, c.startNumbers...))) // fails while there is no leader
	}

	// Publish to a drained store too, although it is no longer a member. It may learn of its own removal together with
	// the view that moves its last replica away, and needs that view in order to drop its copy (rule R38).
	drained := c.Node < len(c.State.Members) && c.State.Members[c.Node] == 0
	hasNews := !c.CatchingUp && c.State.Index > c.published
	if (active || drained) && hasNews {
		c.published = c.State.Index
		out = append(out, Effect{Kind: StateChanged, State: c.State})
	}

	status := c.Raft.BasicStatus()
	if status.Lead != 0 && (status.Lead != c.Lead || status.GetTerm() != c.Term) {
		c.lastLeader = shard.NodeOf(status.Lead)
		c.electedAt = c.tickedAt
		out = append(out, Effect{Kind: Elected, Member: status.Lead})
	}
	if status.Lead == 0 && c.Lead != 0 {
		out = append(out, Effect{Kind: LeaderLost})
	}
	c.Lead = status.Lead
	c.Term = status.GetTerm()

	return c, out
}

// checkIdentity compares this process with the cluster state. It clears CatchingUp once the state records this
// process's start (rule R8). It stops the service in two cases:
//
//   - The binary does not support the cluster's version, or readErr shows that it cannot read Raft data (rule R22).
//   - The store is a stale copy of itself, so it may be missing writes, votes and promises (rules R23, R93).
func checkIdentity(c Service, readErr error, out []Effect) (Service, []Effect) {
	var known Start
	if isMember(c.State.Members, c.Node, c.Self) {
		known = c.State.Starts[c.Node]
	}
	if known == c.Mine.Start {
		c.CatchingUp = false
	}

	if c.Over {
		return c, out
	}

	stale := c.staleReason
	if stale == "" && isStaleCopy(c.starts, known) {
		stale = fmt.Sprintf("the data directory is an old copy: the cluster state records start %d of this "+
			"store (process nonce %x), which the store does not remember", known.Number, known.Nonce)
	}

	if reached := checkpointOf(&c.State, c.Self); stale == "" && reached > c.progress.saved {
		stale = fmt.Sprintf("the data directory is an old copy: the cluster state records checkpoint %d of this store, "+
			"which has only reached %d", reached, c.progress.saved)
	}

	stop := Effect{Kind: Halt}
	switch version := c.State.Version; {
	case errors.Is(readErr, ErrVersion):
		stop.Text = readErr.Error()
	case version > c.Mine.Most:
		stop.Text = fmt.Sprintf("this binary is older than the cluster: the cluster runs version %d, the binary supports %d to %d",
			version, c.Mine.Least, c.Mine.Most)
	case version > 0 && version < c.Mine.Least:
		stop.Text = fmt.Sprintf("this binary is too new for the cluster: the cluster runs version %d, the binary supports %d to %d",
			version, c.Mine.Least, c.Mine.Most)
	case stale != "":
		stop.Kind = Outdated
		stop.Text = fmt.Sprintf("%s, and this is start %d (process nonce %x) of the store", stale, c.Mine.Start.Number, c.Mine.Start.Nonce)
	default:
		return c, out
	}

	c.Over = true

	return c, append(out, stop)
}
