package sim

import (
	"fmt"
	"maps"
	"slices"

	"tandem/shard"
	"tandem/shard/feed"
)

// simConsumer applies the change feed to its own copy of the users, and records what it received for verifyFeeds.
type simConsumer struct {
	number    int
	partition feed.Partition
	origin    shard.Origin // where its first connection begins
	copyOnGap bool
	breaks    int   // chance, in percent, that its connection breaks before each feed.Lines
	slow      int64 // maximum time that it takes to read the lines of one step
	maxBytes  int   // max bytes that it requests for each shard
	awayUntil int64 // it does not connect before this time, unless the run is ending

	token    string    // the token of the last checkpoint; "" before the first
	saved    []simFold // by shard: the state at that checkpoint
	current  []simFold // by shard: saved, plus the lines received since
	forgery  string    // how the token of this connection was made invalid; "" if it is genuine
	claims   [][]simClaim
	done     bool
	finalLSN []uint64 // by shard: the position at the last checkpoint

	// kept is a second copy of the users, by shard, which is never rolled back to a checkpoint after a broken
	// connection. It must still end up equal to the shards.
	kept []map[string]shard.Record
}

// simFold is a consumer's copy of one shard, built from the feed's lines.
type simFold struct {
	users   map[string]shard.Record
	copied  map[string]bool // the users that the current copy has delivered
	lsn     uint64          // the consumer's position in the shard's log
	placed  bool            // a checkpoint has given the shard a position
	partial bool            // the feed began without a copy, so users has only those written since
}

// simClaim is something that a consumer was told about a shard, to be checked against the final log. Exactly one of the
// fields after lsn is set.
type simClaim struct {
	at      int64
	lsn     uint64
	write   *shard.Entry            // the entry at lsn
	row     *shard.Record           // a user as of lsn
	users   map[string]shard.Record // all users as of lsn
	skipped bool                    // the feed left out the entry at lsn
	fault   string                  // describes a violation of the feed's guarantees
}

func newConsumer(w *simWorld, number int) *simConsumer {
	shards := w.plan.layout.Shards
	c := &simConsumer{number: number, partition: feed.Partition{Of: 1}, copyOnGap: w.chance(50),
		breaks: []int{0, 3, 20}[w.rng.IntN(3)], slow: []int64{1, 1, 15 * ms}[w.rng.IntN(3)],
		maxBytes: []int{1, 300, 1 << 20}[w.rng.IntN(3)], claims: make([][]simClaim, shards), finalLSN: make([]uint64, shards)}
	if w.chance(40) {
		c.partition = feed.Partition{Index: w.rng.IntN(3), Of: 3}
	}
	if w.chance(25) {
		c.origin = shard.FromNow + shard.Origin(w.rng.IntN(2))
	}

	for range shards {
		c.saved = append(c.saved, simFold{users: map[string]shard.Record{}, copied: map[string]bool{},
			partial: c.origin != shard.FromPosition})
		c.kept = append(c.kept, map[string]shard.Record{})
	}
	return c
}

func cloneFolds(copies []simFold) []simFold {
	copies = slices.Clone(copies)
	for s := range copies {
		copies[s].users, copies[s].copied = maps.Clone(copies[s].users), maps.Clone(copies[s].copied)
	}
	return copies
}

// resume rolls the consumer back to its last checkpoint, and returns where its next connection begins. Occasionally it
// forges the token, with another cluster's id or with epochs that are not in the log. The feed must refuse such a
// token.
func (c *simConsumer) resume(w *simWorld) (feed.Token, shard.Origin) {
	c.current, c.forgery = cloneFolds(c.saved), ""
	if c.token == "" {
		return feed.NewToken(simIncarnation, w.plan.layout.Shards, c.partition), c.origin
	}

	token, err := feed.DecodeToken(c.token)
	if err != nil {
		w.fail("consumer %d: decode its token: %v", c.number, err)
	}

	switch {
	case w.feedsEnding || c.copyOnGap || !w.chance(10):
	case w.chance(50):
		c.forgery = "another incarnation"
		token.Incarnation[0]++
	case !slices.ContainsFunc(token.Progress, func(p feed.Progress) bool { return p.Phase != feed.Live }):
		c.forgery = "another epoch"
		for i := range token.Progress {
			token.Progress[i].Position.Epoch++
		}
	}
	return token, shard.FromPosition
}

func (c *simConsumer) claim(w *simWorld, s int, claim simClaim) {
	claim.at = w.now
	c.claims[s] = append(c.claims[s], claim)
}

func (c *simConsumer) fault(w *simWorld, s int, format string, args ...any) {
	c.claim(w, s, simClaim{fault: fmt.Sprintf(format, args...)})
}

// noteGap records a violation if a replica reports a gap that cannot exist. It checks each reply, because the consumer
// never sees the gap if the other replica serves the query.
func (c *simConsumer) noteGap(w *simWorld, q feed.Query, got *shard.Changes) {
	skips := got.State == shard.ChangesExpired || q.Origin == shard.FromOldest && got.From.LSN > 0

	switch {
	case skips && w.plan.retention == allEvents:
		c.fault(w, q.Shard, "node %d reports a gap at LSN %d, although it retains events forever", q.Node, got.From.LSN)
	case got.State == shard.ChangesDiverged && c.forgery == "":
		c.fault(w, q.Shard, "node %d does not have the position %v that the feed delivered", q.Node, q.After)
	}
}

// expectExpiry counts a gap that the consumer has seen. It records a violation if no write can have expired yet,
// because a fault alone must never cause a gap.
func (c *simConsumer) expectExpiry(w *simWorld, counter string) {
	w.counters[counter]++
	isOld := func(n *simNode) bool { return w.reading(n) >= shard.ClockOrigin+shard.RememberFor/2 }
	if !slices.ContainsFunc(w.nodes, isOld) || w.plan.retention == allEvents {
		c.fault(w, c.partition.Index, "got a gap, although no write can have expired")
	}
}

// ended handles the end of a feed.
func (c *simConsumer) ended(w *simWorld, fx feed.Effects) {
	switch {
	case fx.End == feed.Gap && c.forgery != "":
		w.counters["feed: refused a token of "+c.forgery]++
	case fx.End == feed.Gap:
		c.expectExpiry(w, "feed: ended by a gap")
		c.copyOnGap = true
	case fx.End == feed.CaughtUp:
		c.done = w.feedsEnding
	}
}

// receive applies a run of lines.
func (c *simConsumer) receive(w *simWorld, lines feed.Lines, floors map[int64][]uint64) {
	s := lines.Shard
	if c.forgery != "" {
		// With a forged token, the only valid line is a checkpoint that lists every shard as unavailable: no replica
		// has responded, so none could reject the token.
		if lines.Checkpoint == nil || len(lines.Checkpoint.Unavailable) < len(lines.Checkpoint.Token.Progress) {
			c.fault(w, c.partition.Index, "a token of %s was accepted", c.forgery)
		}
		return
	}
	if lines.Checkpoint != nil {
		c.save(w, lines.Checkpoint, floors[lines.Checkpoint.Wall])
		return
	}

	own := &c.current[s]
	if lines.Reset {
		c.expectExpiry(w, "feed: shard copied again after a gap")
		*own = simFold{users: map[string]shard.Record{}, copied: map[string]bool{}}
		clear(c.kept[s])
	}

	for _, row := range lines.Copies {
		if own.copied[row.ID] || !own.placed {
			c.fault(w, s, "user %s was copied twice, or before a checkpoint had the shard's position", row.ID)
		}
		own.users[row.ID], own.copied[row.ID] = row, true
		c.kept[s][row.ID] = row
		c.claim(w, s, simClaim{lsn: own.lsn, row: &row})
	}

	for _, e := range lines.Writes {
		if e.LSN <= own.lsn || !own.placed || shard.IsReservation(e.ID) {
			c.fault(w, s, "got the write of %s at LSN %d after LSN %d", e.ID, e.LSN, own.lsn)
		}
		c.skip(w, s, e.LSN-1)
		own.lsn = e.LSN
		c.claim(w, s, simClaim{lsn: e.LSN, write: &e})
		w.counters["feed: write delivered"]++

		for _, users := range []map[string]shard.Record{own.users, c.kept[s]} {
			if delete(users, e.ID); e.Result != shard.Deleted {
				users[e.ID] = shard.RecordOf(&e)
			}
		}
	}
}

// skip records that the feed has passed a shard's entries up to an LSN without delivering them.
func (c *simConsumer) skip(w *simWorld, s int, to uint64) {
	for lsn := c.current[s].lsn + 1; lsn <= to && c.current[s].placed; lsn++ {
		w.counters["feed: reservation left out"]++
		c.claim(w, s, simClaim{lsn: lsn, skipped: true})
	}
}

// save checks a checkpoint, and stores its token together with the consumer's state. acked has each shard's highest LSN
// that was acknowledged before the checkpoint's round began.
func (c *simConsumer) save(w *simWorld, checkpoint *feed.Checkpoint, acked []uint64) {
	if len(checkpoint.Unavailable) > 0 {
		w.counters["feed: checkpoint with an unavailable shard"]++
	}

	for _, p := range checkpoint.Token.Progress {
		s, own := p.Shard, &c.current[p.Shard]
		if p.Phase < feed.Scanning {
			continue
		}

		if own.placed && own.lsn > p.Position.LSN {
			c.fault(w, s, "a token has LSN %d, but the writes end at LSN %d", p.Position.LSN, own.lsn)
		}
		c.skip(w, s, p.Position.LSN)
		own.lsn, own.placed = p.Position.LSN, true
		c.finalLSN[s] = own.lsn

		if checkpoint.CaughtUp && own.lsn < acked[s] {
			c.fault(w, s, "caught up at LSN %d, although LSN %d had been acknowledged", own.lsn, acked[s])
		}
		if !own.partial && !slices.Contains(checkpoint.Copying, s) {
			c.claim(w, s, simClaim{lsn: own.lsn, users: maps.Clone(own.users)})
		}
	}

	c.token, c.saved = feed.EncodeToken(checkpoint.Token), cloneFolds(c.current)
}

// verifyFeeds checks what the consumers received of a shard against its log. states has the users after each LSN.
func (w *simWorld) verifyFeeds(s int, states []map[string]shard.Record) {
	first, _ := w.completePair(s)
	history := w.nodes[first].disk.shards[s].history
	last := uint64(len(states) - 1)

	for _, c := range w.consumers {
		if s%c.partition.Of != c.partition.Index {
			continue
		}

		for _, claim := range c.claims[s] {
			committed := w.written[[3]uint64{uint64(s), shard.EpochAt(history, claim.lsn), claim.lsn}]
			problem := claim.fault
			switch {
			case problem != "":
			case claim.lsn > last:
				problem = fmt.Sprintf("got LSN %d, but the log ends at LSN %d", claim.lsn, last)
			case claim.skipped && !shard.IsReservation(committed.ID):
				problem = fmt.Sprintf("did not get the write %+v", committed)
			case claim.write != nil && *claim.write != committed:
				problem = fmt.Sprintf("got a write that is not committed: %+v, want %+v", *claim.write, committed)
			case claim.row != nil && *claim.row != states[claim.lsn][claim.row.ID]:
				problem = fmt.Sprintf("got a copy of %+v, which the shard did not have at LSN %d", *claim.row, claim.lsn)
			case claim.users != nil && !maps.Equal(claim.users, states[claim.lsn]):
				problem = fmt.Sprintf("has the users %+v at LSN %d, want %+v", claim.users, claim.lsn, states[claim.lsn])
			default:
				continue
			}
			w.fail("consumer %d, shard %d, at %.3f ms: %s", c.number, s, float64(claim.at)/float64(ms), problem)
		}

		if !w.feedsEnding { // another shard is lost, so the consumer has not caught up
			continue
		}
		if c.finalLSN[s] != last {
			w.fail("consumer %d ended at LSN %d of shard %d, want %d", c.number, c.finalLSN[s], s, last)
		}
		if !c.saved[s].partial && !maps.Equal(c.kept[s], states[last]) {
			w.fail("consumer %d, shard %d: without rolling back it has %+v, want %+v", c.number, s, c.kept[s], states[last])
		}
	}
}
