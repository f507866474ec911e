//go:build planted

package sim

// plantedBugs is the table of bugs, by rule. The simulator finds each, but for those that say why it cannot.
var plantedBugs = []planted{
	{rule: "I1", name: "the leader answers before its disk has the write", seed: 2, edits: []edit{
		{"../replica/serve.go", "r.Leading.Pending[n].Entry.LSN <= r.Log.Applied {", "r.Leading.Pending[n].Entry.LSN <= r.Log.Submitted {"}}},
	{rule: "I1", name: "the backup says stored before it is synced", seed: 44, edits: []edit{
		{"../replica/backup.go", "out = append(out, Effect{Kind: Persist, Entries: fresh})", "out = append(out, Effect{Kind: Persist, Entries: fresh}, Effect{Kind: SendStored, Caller: e.Caller, Epoch: r.View.Epoch, LSN: r.Log.Submitted})"}}},
	{rule: "I1", name: "handed to the disk before the backup has stored it", seed: 6, edits: []edit{
		{"../replica/leader.go", "until = min(acked, r.Leading.Next)", "until = r.Leading.Next"}}},
	{rule: "I3", name: "outcomes are decided without the pending writes", seed: 4, edits: []edit{
		{"../replica/write.go", "r.Leading.Pending[i].Entry; entry.ID == e.Change.ID {", "r.Leading.Pending[i].Entry; entry.LSN == 0 {"}}},
	{rule: "I3", name: "preconditions are decided without the pending writes", seed: 4, edits: []edit{
		{"../replica/write.go", "shard.Weigh(e.Change.Match, e.Change.Unless, current)", "shard.Weigh(e.Change.Match, e.Change.Unless, e.Current)"}}},
	{rule: "I3", name: "what is stored is forgotten before RocksDB has it", seed: 0, edits: []edit{
		{"../replica/step.go", "dropWritten(r.Log.Overlay, e.Written,", "dropWritten(r.Log.Overlay, r.Log.Applied,"}}},
	{rule: "I3", name: "the overlay shows what is not stored yet", seed: 10, slow: true, edits: []edit{
		{"../replica/step.go", "exposeStored(r.Log.Overlay, r.Log.Applied)", "exposeStored(r.Log.Overlay, r.Log.Submitted)"},
		{"../replica/leader.go", "addSubmitted(log.Overlay, entries)", "exposeStored(addSubmitted(log.Overlay, entries), until)"}}},
	{rule: "R1", name: "a user is cached that was read before other events", seed: 60, edits: []edit{
		{"../replica/cache.go", "|| e.Began > 0 ", ""}}},
	{rule: "R1", name: "the row cache outlives the leadership, and a snapshot", unreached: "a former leader must be sent a whole shard and lead again before its rows are replaced; TestTheRowCacheHasWhatIsStored holds it", edits: []edit{
		{"../replica/view.go", "r.Cache.Rows = nil", "_ = r.Cache"}}},
	{rule: "R1", name: "the row cache keeps a user that was updated", seed: 4, edits: []edit{
		{"../replica/cache.go", "*slot = newRow(recordOf(entry))", "_ = slot"}}},
	{rule: "R1", name: "a scan is opened before RocksDB has what is stored", seed: 4, edits: []edit{
		{"../replica/overlay.go", "return r.Log.Overlay.Written < from && from <= r.Log.Applied", "return false"}}},
	{rule: "I4", name: "a refusal does not wait for the pending write that it rests on", seed: 10, edits: []edit{
		{"../replica/write.go", "Waiting{LSN: basedOn,", "Waiting{LSN: 0 * basedOn,"}}},
	{rule: "I5", name: "pending writes are dropped when the leader goes on alone", seed: 4, edits: []edit{
		{"../replica/view.go", "\tcase wasLeader && !isLeader:\n", "\tcase wasLeader && isLeader && !v.InSync:\n\t\tr.Leading.Pending, r.Leading.Next = nil, r.Log.Submitted\n\tcase wasLeader && !isLeader:\n"}}},
	{rule: "R1", name: "a get is read after the check", seed: 4, slow: true, edits: []edit{
		{"client_test.go", "		e.Current, e.Exists = w.lookUp(n, op.shard, op.change.ID)\n", "		w.step(n, e)\n		return\n"},
		{"replica_test.go", "		w.answer(n, fx.Caller, fx.Reply)\n", "		reply := fx.Reply\n		try, direct := fx.Caller.(*simTry)\n		if !direct || try.op.kind != opGet || reply.Refusal != 0 {\n			w.answer(n, fx.Caller, reply)\n			break\n		}\n		w.on(n, w.delay(40*ms), func() {\n			reply.Result = shard.Missing\n			if current, exists := w.lookUp(n, s, try.op.change.ID); exists {\n				reply.Result, reply.Record = shard.Found, current\n			}\n			w.reply(n, try, reply)\n		})\n"}}},
	{rule: "R1", name: "a get is checked by a clock that was sampled long before", seed: 2574, slow: true, edits: []edit{
		{"replica_test.go", "	var out []replica.Effect\n	*r, out = replica.Step(*r, e, nil)\n", "	if e.Kind == replica.GetAsked {\n		e.Now -= 50 * ms\n	}\n	var out []replica.Effect\n	*r, out = replica.Step(*r, e, nil)\n"}}},
	{rule: "R1", name: "what was read before the replica had all acknowledged writes is given out", unreached: "met by one run in many thousands; TestPageThatIsOlderThanThePart holds it", edits: []edit{
		{"../replica/serve.go", "e.Began > 0 && e.Began < r.CompleteSince", "e.Began > 0 && r.CompleteSince < 0"}}},
	{rule: "R1", name: "a page begins by counts that run ahead of its scan", seed: 44, edits: []edit{
		{"../replica/read.go", "if lsn > r.Log.Overlay.Written || r.Log.Wiping > 0 {", "if lsn == shard.Unsettled {"}}},
	{rule: "R1", name: "a list is read on from a later scan", seed: 1562, slow: true, edits: []edit{
		{"list_test.go", "	rows, op := c.view, c.try.op\n", "	rows, op := inOrder(n.tables[c.try.op.shard].records), c.try.op\n"}}},
	{rule: "R2", name: "a count at a backup does not wait for its leader", seed: 126, edits: []edit{
		{"../replica/serve.go", "committed := r.Backing.LeaderApplied", "committed := r.Log.Applied"}}},
	{rule: "R2", name: "a count at a backup needs no lease", seed: 102, edits: []edit{
		{"../replica/serve.go", "if now < r.LeaseUntil {", "if now < r.LeaseUntil || !isLeader {"}}},
	{rule: "R2", name: "what a former leader had applied still counts", unreached: "what one leader has applied every later one has, so the smaller number is only the more careful one", edits: []edit{
		{"../replica/view.go", "\t\tr.Backing.LeaderApplied = 0\n", ""}}},
	{rule: "R3", name: "who does not answer is promised leases", seed: 207, single: true, edits: []edit{
		{"../lease/steps.go", "covered && !unanswered && agreed", "covered && agreed"}}},
	{rule: "R3", name: "who is said not to answer goes on alone", unreached: "a leader waits for a backup that pings (R29), which mostly takes over first; TestWhoIsSaidNotToAnswerYields holds it", edits: []edit{
		{"../lease/steps.go", "return told &&", "return told && now < 0 &&"}}},
	{rule: "R3", name: "who is answered by nobody goes on alone", seed: 40532396646336245, single: true, edits: []edit{
		{"../lease/session.go", "	p.Unheard = unheard", "	p.Unheard = unheard && e.Now < 0"}}},
	{rule: "R3", name: "a lease runs from the answer", seed: 941252322120434660, edits: []edit{
		{"../lease/steps.go", "Until: e.At + p.Timing.Lease", "Until: e.Now + p.Timing.Lease"}}},
	{rule: "R3", name: "a promise is forgotten with its view", seed: 382805968326492914, edits: []edit{
		{"../lease/steps.go", "s.Proposed, s.Drain, s.Steady = shard.View{}, 0, 0\n", "s.Proposed, s.Drain, s.Steady = shard.View{}, 0, 0\n		s.Answered = e.Now - p.Timing.Grace\n"}}},
	{rule: "R3", name: "a promise is forgotten with its process", unreached: "not met in some thousand seeds: the backup must restart, learn its view and win within 100 ms, just when its leader is cut off; TestStartIsTakenForAPromise holds it", edits: []edit{
		{"../lease/session.go", "Share{Shard: s, Answered: now}", "Share{Shard: s, Answered: now - c.Timing.Grace}"}}},
	{rule: "R3", name: "the grace leaves nothing for drifting clocks", seed: 2918, slow: true, edits: []edit{
		{"../lease/session.go", "Grace: 120 * ms", "Grace: 92 * ms"},
		{"../greeting.go", "grace >= lease && grace-lease >= lease/Drift", "lease < 1<<62"},
		{"../lease/steps.go", "shard.Covers(p.Timing.Grace, e.Lease)", "e.Lease < 1<<62"}}},
	{rule: "R24", name: "a leader keeps to itself what its backup lacks", unreached: "a log must lose its end just before the leader falls silent, which two in some 15,000 seeds do; TestLeaderTellsWhatItsBackupLacks holds it", edits: []edit{
		{"../lease/steps.go", "case told && s.Lacked.LSN > 0:", "case told && s.Lacked.LSN > 0 && s.Restarted:"}}},
	{rule: "R25", name: "a lease longer than the neighbour's grace is promised", seed: 618, edits: []edit{
		{"../lease/steps.go", "shard.Covers(p.Timing.Grace, e.Lease)", "e.Lease < 1<<62"}}},
	{rule: "R25", name: "a node whose grace was lowered forgets what it promised before it restarted", unreached: "met by one run in many thousands; TestWhatAFormerProcessPromisedIsWaitedOut holds it", edits: []edit{
		{"../lease/session.go", "	if former > grace {\n		return former\n	}\n	return 0\n", "	return 0\n"}}},
	{rule: "R25", name: "greetings with other lease times fit, and pings do not say theirs", seed: 618, edits: []edit{
		{"../greeting.go", "grace >= lease && grace-lease >= lease/Drift", "lease < 1<<62"},
		{"../lease/steps.go", "At: now, Lease: p.Timing.Lease, Unhealthy", "At: now, Lease: 1, Unhealthy"}}},
	{rule: "R3", name: "pings are answered after proposing", seed: 3, single: true, slow: true, edits: []edit{
		{"../lease/steps.go", "v.Epoch == s.View.Epoch && s.Proposed.Epoch == 0", "v.Epoch == s.View.Epoch"}}},
	{rule: "R3", name: "a lease of any epoch counts", unreached: "promises are free of epochs and outlast every lease, so that a lease of an older epoch is still backed by one", edits: []edit{
		{"../lease/steps.go", "agreed := s.Known && v.Shard == s.Shard && v.Epoch == s.View.Epoch &&", "agreed := s.Known && v.Shard == s.Shard &&"},
		{"../lease/steps.go", "if !s.Known || v.Shard != s.Shard || v.Epoch != s.View.Epoch {", "if !s.Known || v.Shard != s.Shard {"},
		{"../lease/steps.go", "Epoch: v.Epoch, Until: e.At", "Epoch: s.View.Epoch, Until: e.At"}}},
	{rule: "R3", name: "a lease is kept over a change of views", unreached: "promises are free of epochs and outlast every lease, so that a lease of an older view is still backed by one", edits: []edit{
		{"../replica/view.go", "r.LeaseUntil = 0", "_ = r.LeaseUntil"}}},
	{rule: "R4", name: "a leader in sync needs no lease", seed: 194, edits: []edit{
		{"../replica/serve.go", "if now < r.LeaseUntil {", "if now < r.LeaseUntil || isLeader {"}}},
	{rule: "R5", name: "alone, it serves at once", seed: 382805968326492914, edits: []edit{
		{"../lease/steps.go", "FreeFrom: s.Answered + p.Timing.Grace", "FreeFrom: 0"}}},
	{rule: "R5", name: "the backup takes over without waiting for its promise", seed: 67553994410557480, edits: []edit{
		{"../lease/steps.go", "max(s.Answered, s.Since) + max(p.Timing.Grace, timeout)", "s.Answered + p.Timing.Grace/2"},
		{"../lease/steps.go", "FreeFrom: s.Answered + p.Timing.Grace", "FreeFrom: s.Answered"}}},
	{rule: "R6", name: "a proposal wins whatever the epoch is", seed: 206, edits: []edit{
		{"../views/state.go", "old.Epoch == p.Epoch && p.View.Epoch == p.Epoch+1 &&", "old.Epoch >= p.Epoch &&"},
		{"../views/state.go", "views[p.Shard] = p.View", "views[p.Shard] = shard.View{old.Epoch + 1, p.View.Leader, p.View.Backup, p.View.InSync}"}}},
	{rule: "R6", name: "a replica out of sync becomes leader", seed: 4, edits: []edit{
		{"../lease/steps.go", "		case s.View.InSync && !p.Leaving:", "		default:"},
		{"../views/state.go", "p.View.Backup == old.Leader && old.InSync", "p.View.Backup == old.Leader"}}},
	{rule: "R6", name: "an open proposal is not repeated", seed: 11, single: true, edits: []edit{
		{"../lease/steps.go", "(s.AskedAt == 0 || now-s.AskedAt >= p.Timing.AskEvery)", "s.AskedAt == 0"},
		{"../lease/steps.go", "		p.Shares[i].AskedAt = 0\n", "		_ = i\n"}}},
	{rule: "R6", name: "who hears nobody proposes all the same", seed: 67553994410573565, single: true, edits: []edit{
		{"../views/message.go", "if m.GetFrom() == c.Self && !c.inContact {", "if m.GetFrom() == 0 {"}}},
	{rule: "R6", name: "a leader of Raft that hears nobody is taken for one that is there", unreached: "its connections break soon after, which counts as silence, too; TestServiceLeaderThatHearsNobody holds it", edits: []edit{
		{"../views/storage.go", "fromLeader && !c.inContact && c.Lead == c.Self", "fromLeader && c.tickedAt < 0"}}},
	{rule: "R6", name: "a leader of Raft that cannot be told anything is taken for one that is there", seed: 12337, single: true, edits: []edit{
		{"../views/message.go", "usable := !member || c.greeted[node]", "usable := true"}}},
	{rule: "R7", name: "a leader that has set the re-admission barrier needs no lease", seed: 94575592174782870, edits: []edit{
		{"../replica/serve.go", "\tcase r.View.InSync || r.Repair.AckRequired: // rule R4", "\tcase r.View.InSync:"}}},
	{rule: "R7", name: "a leader that has set the re-admission barrier does not wait for stored", seed: 13510798882111524, edits: []edit{
		{"../replica/leader.go", "until = min(max(acked, r.Repair.Barrier), r.Leading.Next)", "until = r.Leading.Next"}}},
	{rule: "R7", name: "in sync is asked before the backup has caught up", unreached: "not met in some thousand seeds: the leader must die, with what it had sent, in the few ms between the notice and the last stored; TestCaughtUpWaitsForTheBarrier holds it", edits: []edit{
		{"../replica/repair.go", "r.Stream.Agreed && r.Stream.PeerStored >= repair.Barrier", "r.Stream.Agreed"}}},
	{rule: "R7", name: "a broken stream undoes the re-admission barrier", seed: 544935554911830026, edits: []edit{
		{"../replica/leader.go", "r.Repair = Repair{AckRequired: r.Repair.AckRequired, Barrier: max(r.Repair.Barrier, r.Log.Submitted)}", "r.Repair = Repair{}"}}},
	{rule: "R8", name: "a restarted leader goes on", seed: 92, edits: []edit{
		{"../lease/steps.go", "s.Restarted = v.Leader == p.Self && (former || s.Restarted && v.InSync)", "s.Restarted = former && false"}}},
	{rule: "R8", name: "a restarted leader that is alone keeps its epoch", seed: 2234, slow: true, edits: []edit{
		{"../lease/steps.go", "s.Restarted = v.Leader == p.Self && (former || s.Restarted && v.InSync)", "s.Restarted = v.Leader == p.Self && v.InSync && (former || s.Restarted)"}}},
	{rule: "R8", name: "the views on its own disk are trusted", seed: 4390, slow: true, edits: []edit{
		{"../views/load.go", "CatchingUp:    true,", ""}}},
	{rule: "R9", name: "a restarted leader asks for leases, and its backup promises on", seed: 99, single: true, edits: []edit{
		{"../lease/steps.go", "s.LeaderRestarted = s.View.InSync", "s.LeaderRestarted = false"},
		{"../lease/steps.go", "s.Proposed.Epoch == 0 && !s.Restarted &&", "s.Proposed.Epoch == 0 &&"}}},
	{rule: "R9", name: "a restarted leader waits for its backup for ever", seed: 112589990684262538, edits: []edit{
		{"../lease/steps.go", "!s.View.InSync || now-s.Since > p.Timing.FreshFor, Restart", "!s.View.InSync, Restart"}}},
	{rule: "R10", name: "a new leader serves before its disk has all", unreached: "a disk that takes as long as a grace is unhealthy by then (R12), and a leadership is handed over only when all is stored", edits: []edit{
		{"../replica/view.go", "r.Leading.Takeover = r.Log.Submitted", "r.Leading.Takeover = 0"}}},
	{rule: "R10", name: "a new leader forgets the request ids of what it was sent", seed: 4, edits: []edit{
		{"../replica/backup.go", "return r, fresh, out", "return r, nil, out"}}},
	{rule: "R11", name: "a write takes the epoch in which it is stored", seed: 8, edits: []edit{
		{"../replica/leader.go", "\t\tlog.History = extendHistory(", "\t\tentries[i].Epoch = r.View.Epoch\n\t\tlog.History = extendHistory("}}},
	{rule: "R11", name: "a leader's history misses an epoch", seed: 18, slow: true, edits: []edit{
		{"../replica/leader.go", "log.History = extendHistory(log.History, &entries[i])", "_ = i"}}},
	{rule: "R12", name: "a Raft leader that steps down in a stall waits for its turn to stand again", unreached: "nodes stay in Raft while all disks stall (R29), so their leader seldom steps down; TestServiceLeaderThatStepsDownStandsAgain holds it", edits: []edit{
		{"../views/election.go", "c.leaderHeardAt -= c.electionTimeout", "c.leaderHeardAt -= 0"}}},
	{rule: "R12", name: "a node with a slow disk goes on promising", seed: 27, single: true, edits: []edit{
		{"../lease/steps.go", "p.Unhealthy = hangs || p.Disk == shard.DiskSlow", "p.Unhealthy = hangs"}}},
	{rule: "R12", name: "a request for votes that a stall has held is dropped, and who it deposes waits for another turn", unreached: "one run in a thousand of those in which all disks stall shows it; TestServiceAfterAStallOfACandidate holds it", edits: []edit{
		{"../views/message.go", "return m.GetType() == raftpb.MsgVote || ", "return "},
		{"../views/message.go", "if deposed && status.GetVote() == 0 {", "if deposed && status.GetTerm() == 0 {"}}},
	{rule: "R13", name: "a wiped store keeps its roles", unreached: "not met in some thousand seeds since a store is not heard before the greetings are compared: its peer has taken over by the time at which it takes its place; TestServiceWipedNodeJoins holds it", edits: []edit{
		{"../views/membership.go", "if v.Leader == node && (v.InSync || !sameStore) {", "if v.Leader == node && !v.InSync && !sameStore {"},
		{"../views/membership.go", "shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: v.Backup}", "shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: v.Backup, InSync: v.InSync}"}}},
	{rule: "R13", name: "pings of another store count", unreached: "not met in some thousand seeds: a store that is no member knows no view and lists no shard, and frames of a dead store seldom outlive its place; TestAnotherStoreIsNotHeard holds it", edits: []edit{
		{"../lease/steps.go", "if e.Store != p.Store || e.Start < p.PeerStart || p.Stopped {", "if e.Start < p.PeerStart || p.Stopped {"},
		{"../lease/steps.go", "if e.Store != p.Store || p.Stopped {", "if p.Stopped {"}}},
	{rule: "R15", name: "a log that ends ahead counts as fitting", seed: 470, slow: true, edits: []edit{
		{"../replica/repair.go", "isPrefix := e.LSN <= r.Leading.Next && (e.LSN == 0", "isPrefix := (e.LSN == 0"}}},
	{rule: "R15", name: "the epoch of a position is not compared", seed: 1108, slow: true, edits: []edit{
		{"../replica/repair.go", "(e.LSN == 0 || epochOf(&r, e.LSN) == e.LastEpoch)", "(e.LSN == 0 || epochOf(&r, e.LSN) < 1<<62)"}}},
	{rule: "R15", name: "stored of an older stream counts", unreached: "not met in some thousand seeds: what a backup has stored it keeps, unless a snapshot wipes it in the same epoch; TestStoredOfAnotherStream holds it", edits: []edit{
		{"../replica/leader.go", "if e.Stream != r.Stream.Number || r.View.Leader != r.Self || e.Epoch < r.Stream.AskedIn {", "if r.View.Leader != r.Self {"}}},
	{rule: "R15", name: "entries of an older stream count", unreached: "not met in some thousand seeds: LSNs and epochs refuse them in almost every case; TestBackupRefusesGaps holds it", edits: []edit{
		{"../replica/backup.go", "if !fromLeader(&r, e) || !r.Known || r.Backing.Filling {", "if r.Backing.Upstream == nil || r.View.Leader == r.Self || !r.Known || r.Backing.Filling {"}}},
	{rule: "R15", name: "a stream begins before its epoch is known", seed: 4, slow: true, edits: []edit{
		{"../replica/backup.go", "	case !r.Known || e.Epoch > r.View.Epoch:\n", "	case !r.Known:\n"},
		{"../replica/repair.go", "current := e.Stream == r.Stream.Number && e.Epoch == r.View.Epoch &&", "current := e.Stream == r.Stream.Number &&"},
		{"../replica/leader.go", " || e.Epoch < r.Stream.AskedIn {", " {"}}},
	{rule: "R15", name: "a question that comes late by an older connection counts", seed: 60592, slow: true, edits: []edit{
		{"../replica/backup.go", "e.Stream <= b.Newest.Stream {", "e.Stream == b.Newest.Stream {"},
		{"../replica/backup.go", "if e.Epoch < b.Newest.Epoch || ", "if "}}},
	{rule: "R15", name: "a snapshot is acknowledged before the wipe is stored", unreached: "not met in some thousand seeds: both must crash within one sync of the backup's disk; TestNothingIsStoredBeforeTheWipe and TestSnapshotIsOwedUntilStored hold it", edits: []edit{
		{"../replica/disk.go", "} else if r.Log.Wiping > 0 {", "} else if false {"},
		{"../replica/disk.go", "r.Backing.Upstream == nil || r.Log.Wiping != 0 {", "r.Backing.Upstream == nil {"},
		{"../replica/repair.go", "if repair.Owed || r.Stream.PeerStored < repair.Fed {", "if r.Stream.PeerStored < repair.Fed {"}}},
	{rule: "R15", name: "a snapshot that was broken off is taken for whole", unreached: "the log of a leader that had to send a snapshot does not reach back, so that another snapshot follows, which wipes", edits: []edit{
		{"../replica/backup.go", "\t\tr.Log.Wiping++\n\t\tout = append(out, Effect{Kind: Wipe})\n", ""}}},
	{rule: "R15", name: "a snapshot that was broken off is never dropped", unreached: "not met in some thousand seeds; TestABrokenOffSnapshotIsDropped holds it", edits: []edit{
		{"../replica/backup.go", "if r.Backing.Filling {", "if r.Backing.Filling && r.View.Epoch == 0 {"}}},
	{rule: "R16", name: "entries are not checked against the history", seed: 588, slow: true, edits: []edit{
		{"../replica/repair.go", "return entry.LSN == want && entry.Epoch == epoch", "return entry.LSN == want && epoch > 0"}}},
	{rule: "R16", name: "the first LSN that is read is not checked", seed: 224, edits: []edit{
		{"disk_test.go", "if n := &s.wal[i]; replica.Follows(history, first, n) {", "if n := &s.wal[i]; replica.Follows(history, first, n) || len(list) == 0 && n.LSN > first && n.LSN <= last {"},
		{"disk_test.go", "list, first = append(list, *n), first+1\n		}\n	}\n	return list", "list, first = append(list, *n), n.LSN+1\n		}\n	}\n	return list"}}},
	{rule: "R17", name: "a replay takes the position of a shard for ahead of its data", seed: 6, edits: []edit{
		{"../recovery.go", "return applied < sequence", "return applied+1 < sequence"}}},
	{rule: "R17", name: "the log is pruned before it is flushed", seed: 2, edits: []edit{
		{"../recovery.go", "s.Last > flushed || ", ""}}},
	{rule: "R17", name: "the window of a repair that is broken off is not given back", unreached: "the next stream or the next repair of that shard gives it back, so that others only wait longer; TestRepairsGiveTheirPlaceBack holds it", edits: []edit{
		{"../replica/repair.go", "if r.Leading.Feeding && !inFlight {", "if r.Leading.Feeding && !inFlight && r.Repair.Compared {"}}},
	{rule: "R18", name: "request ids are forgotten", seed: 2, edits: []edit{
		{"../replica/write.go", "; done != nil {", "; done != nil && e.Now < 0 {"}}},
	{rule: "R18", name: "request ids are dropped by count", seed: 2, edits: []edit{
		{"../replica/window.go", "w.Chunks[0].Writes[0].Until < now ||", "w.Chunks[0].Writes[0].Until < now || len(w.Places) > 2 ||"}}},
	{rule: "R18", name: "request ids are forgotten at a restart", seed: 4, edits: []edit{
		{"node_test.go", "d.window()}, w.clock(n))\n", "nil}, w.clock(n))\n"}}},
	{rule: "R18", name: "request ids are not sent with a snapshot", unreached: "not met in some thousand seeds since a gateway has two tries at a node: a write must be tried again, within its deadline, at a backup that a snapshot has filled and that has become the leader; TestEndFramesFit and TestSnapshotsAreStored hold that the window is sent and stored", edits: []edit{
		{"node_test.go", "d.window()}, w.clock(n))\n", "nil}, w.clock(n))\n"}}},
	{rule: "R18", name: "an overdue write is sequenced", seed: 360, edits: []edit{
		{"../replica/write.go", "if e.Now > e.Deadline {", "if e.Deadline == 0 {"}}},
	{rule: "R20", name: "a refusal is believed while another try may still be done", seed: 4, edits: []edit{
		{"client_test.go", "(t.done || t.sent < op.overdue)", "t.done"}}},
	{rule: "R21", name: "a write whose answer was lost on the way back counts as refused", unreached: "met by one run in many thousands; TestWhatIsLostOnTheWay holds that the asker is told that it may have been done", edits: []edit{
		{"client_test.go", "			t.op.overdue = max(t.op.overdue, t.sent+tryFor) // it may yet be done\n", ""}}},
	{rule: "R21", name: "what was passed on is left with a leader that hangs", seed: 37, single: true, slow: true, edits: []edit{
		{"../replica/view.go", "\t\tout = append(out, Effect{Kind: TakeBackRelayed})\n", ""},
		{"client_test.go", "r.asked.Kind == replica.WriteAsked {\n", "r.asked.Kind == replica.WriteAsked && w.now < 0 {\n"}}},
	{rule: "R21", name: "a write that is passed on has no deadline", seed: 4503599627371580, edits: []edit{
		{"client_test.go", "w.clock(s.to) - w.clock(n) - w.delay(2*ms)", "w.clock(s.to) - w.clock(n) + 1000*ms"}}},
	{rule: "R21", name: "the other replica answers a get itself", seed: 14, slow: true, edits: []edit{
		{"../replica/serve.go", "&& (e.Kind == WriteAsked || e.Kind == GetAsked)\n", "&& e.Kind == WriteAsked\n"}}},
	{rule: "R22", name: "a kind of entry is proposed before its version is in force", seed: 22, edits: []edit{
		{"../views/message.go", "if rule, ok := c.Mine.Rules[numbers[1]]; !ok || rule.Since > c.State.Version {", "if _, ok := c.Mine.Rules[numbers[1]]; !ok {"}}},
	{rule: "R22", name: "an older node takes an entry that it cannot read for void", seed: 22, edits: []edit{
		{"../views/message.go", "if rule, ok := c.Mine.Rules[numbers[1]]; !ok || rule.Since > c.State.Version {", "if _, ok := c.Mine.Rules[numbers[1]]; !ok {"},
		{"../views/entry.go", "return state, fmt.Errorf(unreadableEntry+\"unknown kind %d\", ErrVersion, numbers[1])", "return state, nil"}}},
	{rule: "R23", name: "the start of an old copy is believed", seed: 28, slow: true, edits: []edit{
		{"../views/start.go", "return known.Number > 0 && !slices.Contains(remembered, known)", "return false && slices.Contains(remembered, known)"},
		{"../views/message.go", "m.Commit = proto.Uint64(stored)", "m.Commit, c.staleReason = proto.Uint64(stored), \"\""}}},
	{rule: "R23", name: "starts of an old copy become later ones by being many", seed: 216, slow: true, edits: []edit{
		{"../views/start.go", "return known.Number > 0 && !slices.Contains(remembered, known)", "return remembered[0].Number <= known.Number && !slices.Contains(remembered[:1], known)"},
		{"../views/message.go", "m.Commit = proto.Uint64(stored)", "m.Commit, c.staleReason = proto.Uint64(stored), \"\""}}},
	{rule: "R23", name: "an old copy that does not know the leader as a member is not found by its log", unreached: "met by one run in many thousands; TestServiceLostItsLogBeforeTheLeaderJoined holds it", edits: []edit{
		{"../views/message.go", "\t\tm.Commit = proto.Uint64(stored)\n", "\t\tm.Commit = proto.Uint64(stored)\n\t\tif !member {\n\t\t\tc.staleReason = \"\"\n\t\t}\n"}}},
	{rule: "R23", name: "a start counts with its greeting", unreached: "not met in some thousand seeds: an old copy that was started several times must greet by one connection before the other; TestAGreetingAloneDoesNotCount holds it", edits: []edit{
		{"../views/step.go", "onJoin(c, e, out)", "onJoin(onStartHeard(c, e), e, out)"}}},
	{rule: "R23", name: "an old copy votes", seed: 28, slow: true, edits: []edit{
		{"../views/start.go", "if e.Kind == PeerGreeted && isStaleCopy(", "if e.Kind == PeerGreeted && e.To < 0 && isStaleCopy("}}},
	{rule: "R24", name: "a backup that lacks what its leader has takes over", seed: 446, slow: true, edits: []edit{
		{"../lease/steps.go", "due = due && !s.Behind && (s.LeaderLastKnown || !there)", "due = due && (s.LeaderLastKnown || !there)"},
		{"../lease/steps.go", "s.Proposed.Epoch > 0 && !s.Behind && (s.AskedAt", "s.Proposed.Epoch > 0 && (s.AskedAt"}}},
	{rule: "R24", name: "a backup that comes back takes over before its leader has told", unreached: "met by one run in many thousands; TestBackupsThatRestartAskTheLeader holds it", edits: []edit{
		{"../lease/steps.go", "due = due && !s.Behind && (s.LeaderLastKnown || !there)", "due = due && !s.Behind && (s.LeaderLastKnown || !there || s.Unverified)"}}},
	{rule: "R24", name: "a leader's silence is counted from before the views were learnt", seed: 304, slow: true, edits: []edit{
		{"../lease/steps.go", "max(s.Answered, s.Since) + max(p.Timing.Grace, timeout)", "s.Answered + max(p.Timing.Grace, timeout)"}}},
	{rule: "R24", name: "a backup that comes back counts before it was compared", seed: 1870, slow: true, edits: []edit{
		{"../replica/serve.go", "!r.Backing.Compared && now < r.LeaseUntil:", "!r.Backing.Compared && now < 0:"}}},
	{rule: "R24", name: "a backup that comes back with less than it has said to be stored fits", unreached: "not met in some thousand seeds: the leader must die within the ms in which what it has applied is sent again; TestBackupThatComesBackWithLess holds it", edits: []edit{
		{"../replica/repair.go", "max(r.Log.Applied, r.Leading.Takeover, r.Stream.PeerStored)", "max(r.Log.Applied, r.Leading.Takeover)"}}},
	{rule: "R24", name: "a leadership is handed to a backup that was not compared", unreached: "not met in some thousand seeds: an old copy of a backup must come back just when its leader hands over, between the connection and the comparison; TestHandingOver holds it", edits: []edit{
		{"../replica/leader.go", "idle && stream.Agreed && stream.PeerStored >= leading.Next {", "idle {"}}},
	{rule: "R26", name: "a write that waited for a file is decided without what was written since", seed: 45035996273706638, edits: []edit{
		{"../replica/write.go", "last == nil && e.Began > 0 {", "last == nil && e.Began < 0 {"}}},
	{rule: "R26", name: "what was read from a file before the replica had all acknowledged writes decides a write", unreached: "not met in some thousand seeds: a leadership must be lost and come back while one read is under way; TestWriteThatWaitedForAFileThroughAView holds it", edits: []edit{
		{"../replica/serve.go", "e.Began < r.CompleteSince {", "e.Began < r.CompleteSince && e.Kind != WriteAsked {"}}},
	{rule: "R26", name: "a leader whose reads hang keeps its shards", seed: 17, single: true, edits: []edit{
		{"../lease/steps.go", "shard.Since(p.Unreadable, e.Disk != shard.DiskHealthy, e.Now)", "0"}}},
	{rule: "R26", name: "a node whose loop hangs goes on promising", seed: 69, single: true, edits: []edit{
		{"../lease/steps.go", "hangs := p.Held > 0 && now-p.Held > shard.HeldFor", "hangs := p.Held < 0"}}},
	{rule: "R26", name: "a leader whose reads fail keeps its shard", seed: 125, single: true, edits: []edit{
		{"../lease/steps.go", "shard.Since(s.Unreadable, e.Notice == shard.ReadsFail, e.Now)", "0"}}},
	{rule: "R26", name: "reads wait for a place, however long that takes", unreached: "while reads hang they would take the slots of connections, which are not simulated; TestWhichReadsWait holds it", edits: []edit{
		{"../readpool.go", "return ahead <= 0 || p.Waiting < maxQueuedReads && takes*ahead/int64(p.Places) <= until-now", "return ahead < 1<<62 || takes < until-now"},
		{"reads_test.go", "if one.until >= w.now {", "if one.until > 0 {"}}},
	{rule: "pause", name: "a leader that was paused blames its backup", unreached: "hardly met since a node that nobody answers waits as well; TestPausedLeaderDoesNotBlameItsBackup holds it", edits: []edit{
		{"../replica/leader.go", "\tcase gap > shard.PauseGap:", "\tcase gap < 0:"}}},
	{rule: "R29", name: "a disk is slow by its timeout alone", seed: 7, single: true, edits: []edit{
		{"../lease/compare.go", "(e.Faster || !e.Compares)", "(e.Faster || e.Now > 0)"},
		{"../lease/compare.go", "p.PeerStalled && !p.Comparison.Faster", "p.PeerStalled && p.Stopped"}}},
	{rule: "R29", name: "a node whose own disk stalls replaces a suspended peer", seed: 327, single: true, edits: []edit{
		{"../lease/compare.go", "p.PeerStalled && !p.Comparison.Faster", "p.PeerStalled && p.Stopped"}}},
	{rule: "R29", name: "a peer is blamed for the silence of a suspension that is over", seed: 7, single: true, edits: []edit{
		{"../lease/session.go", "was && !p.Unhealthy || peerWas && !p.PeerUnhealthy || sharesStall(&p)", "was && peerWas && p.Stopped || sharesStall(&p)"}}},
	{rule: "R29", name: "a node waits for a peer of an earlier release to compare", seed: 279, single: true, edits: []edit{
		{"../lease/compare.go", "(e.Faster || !e.Compares)", "e.Faster"}}},
	{rule: "R29", name: "a slow disk is trusted before the next write is done", seed: 151, single: true, edits: []edit{
		{"../writehealth.go", "case slow, unproven:", "case slow, unproven && write < 0:"}}},
	{rule: "R29", name: "a late backup is dropped before the budget requires it", seed: 55, single: true, edits: []edit{
		{"../lease/compare.go", "now-s.LateSince > p.Timing.Grace*2/3+p.Slack", "now-s.LateSince > p.Slack"}}},
	{rule: "R29", name: "a late backup is still promised leases", seed: 119, single: true, edits: []edit{
		{"../lease/steps.go", "!isLate(s, e.Now) {", "!isLate(s, 2*e.Now) {"}}},
	{rule: "R29", name: "a backup that was dropped once is backed off", seed: 119, single: true, edits: []edit{
		{"../replica/view.go", "l.Drops > freeDrops", "l.Drops > 0"}}},
	{rule: "R30", name: "timeouts ignore slow pings", seed: 4503599627370527, single: true, edits: []edit{
		{"../lease/slack.go", "return max(p.Slack, wanted)", "return min(0, max(0, wanted))"}}},
	{rule: "stop", name: "good-bye is said while requests are still served", unreached: "not met in some thousand seeds: the leaver's last lease ends within 20 ms of its peer going on alone; the order is the shell's", edits: []edit{
		{"deeds_test.go", "			w.step(n, &replica.Event{Kind: replica.NodeStopping, Shard: s})\n", "			_ = s\n"}}},
	{rule: "stop", name: "a leader that hands over serves on", seed: 5956, slow: true, edits: []edit{
		{"../replica/serve.go", "case isLeader && r.Leading.Draining:", "case isLeader && r.Leading.Draining && now < 0:"}}},
	{rule: "stop", name: "a leader that leaves lets its backup wait as long as ever", unreached: "met by one run in many thousands; TestLeaverLetsItsBackupInAtOnce holds it", edits: []edit{
		{"../replica/view.go", "\t\tr.Leading.BackoffUntil = 0\n", ""}}},
	{rule: "preferred", name: "a leader that was once not the preferred one is never taken for it again", seed: 18014398509482068, edits: []edit{
		{"../lease/steps.go", "preferred == p.Peer, e.Now)", "preferred == p.Peer || s.PeerPreferred > 0, e.Now)"}}},
	{rule: "stop", name: "a leadership is handed over with writes pending", seed: 100330, slow: true, edits: []edit{
		{"../replica/leader.go", "if leading.Draining && idle && stream.Agreed && stream.PeerStored >= leading.Next {", "if _ = idle; leading.Draining {"},
		{"../replica/serve.go", "case isLeader && r.Leading.Draining:", "case isLeader && r.Leading.Draining && now < 0:"}}},
	{rule: "pause", name: "a leader that was paused goes on alone at once", unreached: "met by one run in many thousands; TestPauseIsNoSilence holds it", edits: []edit{
		{"../lease/steps.go", "if e.Now-p.LastTick > shard.PauseGap {", "if p.LastTick < 0 {"}}},
	{rule: "damage", name: "a damaged replica serves on", seed: 248, edits: []edit{
		{"../replica/serve.go", "\tcase r.Damage.Reason != \"\":\n\t\treturn", "\tcase r.Damage.Reason != \"\" && now < 0:\n\t\treturn"}}},
	{rule: "damage", name: "a block of the segment that a file was before counts", seed: 2, edits: []edit{
		{"../../node/wal/scan.go", "ours := belongsTo(h, logID, number)", "ours := belongsTo(h, logID, h.segment)"}}},
	{rule: "damage", name: "a batch counts whose first block alone was written", seed: 4, edits: []edit{
		{"../../node/wal/scan.go", "b.states[at+i] != written || !continues(b.headers[at+i], first, i)", "b.states[at] != written || first.index != 0 || b.states[at+i] == corrupt || b.headers[at+i].logID == 0"}}},
	{rule: "damage", name: "batches that are missing in the log are not noticed", seed: 2, edits: []edit{
		{"../recovery.go", "if lost[s] || uncertain[s] || begunAfterBad || tailLost {", "if s == RaftShard && (lost[s] || uncertain[s] || begunAfterBad || tailLost) {"}}},
	{rule: "damage", name: "the log's end is believed, whatever was noted", seed: 76, slow: true, edits: []edit{
		{"../recovery.go", "begunAfterBad || tailLost {", "begunAfterBad || tailLost && false {"}}},
	{rule: "damage", name: "a damaged backup says where its log ends, and is fed", unreached: "it is let in, but promises nothing and is dropped as soon as it is out of sync, so that no write is lost; TestDamagedBackupIsNotFed holds it", edits: []edit{
		{"../replica/backup.go", "if r.Damage.Reason != \"\" || r.Log.Applied != r.Log.Submitted", "if r.Log.Applied != r.Log.Submitted"}}},
	{rule: "damage", name: "a mark speaks of any copy", unreached: "a whole copy is taken for damaged and filled again, which costs a fill and no write; TestMarksSpeakOfOneCopy holds it", edits: []edit{
		{"../recovery.go", "(m.Copy == at || m.Accepting)", "(m.Copy <= at || m.Accepting)"}}},
	{rule: "damage", name: "a damaged backup begins anew in the same epoch", seed: 206, edits: []edit{
		{"../replica/disk.go", "r.View.Epoch <= r.Damage.Epoch {", "r.View.Epoch < r.Damage.Epoch {"}}},
	{rule: "damage", name: "a damaged replica goes on promising", seed: 51, single: true, edits: []edit{
		{"../lease/steps.go", "			s.Damaged, s.DamagedIn = e.Notice == shard.CopyDamaged, e.Epoch\n", ""}}},
	{rule: "R1", name: "a get that is ahead of what the replica knows to be stored is answered at once", unreached: "RocksDB must get a write, and two gets pass, before the loop hears that it is stored; TestAGetThatIsAheadOfTheLogWaits holds it", edits: []edit{
		{"../replica/read.go", "if shown > r.Log.Applied {", "if shown > r.Log.Submitted {"}}},
	{rule: "R17", name: "a repair that does not gain on new writes is never hurried", unreached: "simulated clients write too little; TestARepairOvertakesAnyWriter holds it", edits: []edit{
		{"../replica/catchup.go", "		c.Lost++\n", ""}}},
	{rule: "R18", name: "the request id of a pending write ages", seed: 124, edits: []edit{
		{"../replica/ages.go", "	if committed <= w.Aging {", "	if committed = max(r.Leading.Next, r.Log.Submitted); committed <= w.Aging {"}}},
	{rule: "R18", name: "a repair reports request ids as expired that are not", seed: 346777171307528358, edits: []edit{
		{"../replica/ages.go", "min(c.Writes[i].LSN-1, applied)", "applied"}}},
	{rule: "R27", name: "a snapshot counts whatever its count and checksum", seed: 52, edits: []edit{
		{"../replica/backup.go", "e.Summed && got != want {", "e.Summed && got != got {"}}},
	{rule: "R27", name: "only the count of a snapshot is checked", seed: 9007199254741108, edits: []edit{
		{"../replica/backup.go", "e.Summed && got != want {", "e.Summed && got.Users != want.Users {"}}},
	{rule: "R28", name: "a scrub leaves out the writes that the backup has and the leader has not stored", seed: 52, edits: []edit{
		{"../replica/scrub.go", "		recent = append(recent, *p.Entry)\n", ""}}},
	{rule: "R28", name: "a scrub compares only counts", seed: 174, edits: []edit{
		{"../replica/scrub.go", "if *round.Mine != *round.Theirs {", "if round.Mine.Users != round.Theirs.Users {"}}},
	{rule: "R28", name: "a snapshot overwrites a disputed replica", seed: 4503599627370734, edits: []edit{
		{"../replica/repair.go", "&& r.Repair.First > 1 {", "&& r.Repair.First == 0 {"}}},
	{rule: "R28", name: "a disputed replica that is corrupt is dropped", seed: 46, edits: []edit{
		{"../replica/disk.go", "if r.Scrub.Dispute != \"\" {", "if false {"}}},
	{rule: "R28", name: "a corrupt replica is dropped for one of an earlier release", seed: 62, edits: []edit{
		{"../replica/disk.go", "unverified && r.Scrub.OldPeer &&", "unverified && false &&"}}},
}
