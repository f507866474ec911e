//go:build planted

package sim

// plantedBugs lists the bugs with the rule that each breaks. The simulator finds all except those that name a test.
var plantedBugs = []planted{
	{rule: "I1", name: "the leader responds before its disk has the write", seed: 2, edits: []edit{
		{"../replica/serve.go", "r.Leading.Pending[n].Entry.LSN <= r.Log.Applied {", "r.Leading.Pending[n].Entry.LSN <= r.Log.Submitted {"}}},
	{rule: "I1", name: "the backup acks before it has synced", seed: 44, edits: []edit{
		{"../replica/backup.go", "out = persist(&r.Log, fresh, out)", "out = append(persist(&r.Log, fresh, out), Effect{Kind: SendStored, Caller: e.Caller, Epoch: r.View.Epoch, LSN: r.Log.Submitted})"}}},
	{rule: "I1", name: "the leader stores a write before the backup has", seed: 6, edits: []edit{
		{"../replica/leader.go", "until = min(acked, r.Leading.Sequenced)", "until = r.Leading.Sequenced"}}},
	{rule: "I3", name: "outcomes are decided without the pending writes", seed: 4, edits: []edit{
		{"../replica/write.go", "r.Leading.Pending[i].Entry; entry.ID == e.Change.ID {", "r.Leading.Pending[i].Entry; entry.LSN == 0 {"}}},
	{rule: "I3", name: "preconditions are decided without the pending writes", seed: 4, edits: []edit{
		{"../replica/write.go", "shard.Weigh(e.Change.Match, e.Change.Unless, current)", "shard.Weigh(e.Change.Match, e.Change.Unless, e.Current)"}}},
	{rule: "I3", name: "the overlay drops a write before RocksDB has it", seed: 0, edits: []edit{
		{"../replica/step.go", "dropWritten(&r.Log.Overlay, e.Written,", "dropWritten(&r.Log.Overlay, r.Log.Applied,"}}},
	{rule: "I3", name: "the overlay exposes writes that are not stored yet", seed: 10, slow: true, edits: []edit{
		{"../replica/step.go", "exposeStored(&r.Log.Overlay, r.Log.Applied)", "exposeStored(&r.Log.Overlay, r.Log.Submitted)"},
		{"../replica/leader.go", "return persist(", "defer exposeStored(&r.Log.Overlay, until)\n\treturn persist("}}},
	{rule: "R1", name: "a user is cached although other events followed its read", seed: 60, edits: []edit{
		{"../replica/cache.go", "|| e.Began > 0 ", ""}}},
	{rule: "R1", name: "the row cache survives a loss of leadership and a snapshot", seed: 4, edits: []edit{
		{"../replica/view.go", "r.Cache = Cache{Size: r.Cache.Size}", "_ = r.Cache"}}},
	{rule: "R1", name: "the row cache is not updated by a write", seed: 4, edits: []edit{
		{"../replica/cache.go", "slot.User = newRow(shard.RecordOf(entry))", "_ = slot"}}},
	{rule: "R1", name: "a scan is opened before RocksDB has all stored writes", seed: 4, edits: []edit{
		{"../replica/disk.go", "return r.Log.Overlay.Written < from && from <= r.Log.Applied", "return false"}}},
	{rule: "I4", name: "a negative result does not wait for the pending write that caused it", seed: 10, edits: []edit{
		{"../replica/write.go", "holdBack(r, e, basedOn, reply)", "holdBack(r, e, 0*basedOn, reply)"}}},
	{rule: "I5", name: "pending writes are dropped when the leader drops its backup", seed: 4, edits: []edit{
		{"../replica/view.go", "\tcase wasLeader && !isLeader:\n", "\tcase wasLeader && isLeader && !v.InSync:\n\t\tr.Leading.Pending, r.Leading.Sequenced = nil, r.Log.Submitted\n\tcase wasLeader && !isLeader:\n"}}},
	{rule: "R1", name: "a get reads its user after the lease check", seed: 4, slow: true, edits: []edit{
		{"client_test.go", "		e.Current, e.Exists = w.lookUp(n, op.shard, op.change.ID)\n", "		w.step(n, e)\n		return\n"},
		{"replica_test.go", "		w.respond(n, fx.Caller, fx.Reply)\n", "		reply := fx.Reply\n		attempt, direct := fx.Caller.(*simAttempt)\n		if !direct || attempt.op.kind != opGet || reply.Refusal != 0 {\n			w.respond(n, fx.Caller, reply)\n			break\n		}\n		w.on(n, w.delay(40*ms), func() {\n			reply.Result = shard.Missing\n			if current, exists := w.lookUp(n, s, attempt.op.change.ID); exists {\n				reply.Result, reply.Record = shard.Found, current\n			}\n			w.reply(n, attempt, reply)\n		})\n"}}},
	{rule: "R1", name: "a get checks the lease against a stale clock reading", seed: 27021597764225550, slow: true, edits: []edit{
		{"replica_test.go", "	var out []replica.Effect\n	*r, out = replica.Step(*r, e, nil)\n", "	if e.Kind == replica.GetAsked {\n		e.Now -= 50 * ms\n	}\n	var out []replica.Effect\n	*r, out = replica.Step(*r, e, nil)\n"}}},
	{rule: "R1", name: "a read from before the replica had all acknowledged writes is served", test: "TestPageThatIsOlderThanThePart", unreached: "only one run in many thousands hits it", edits: []edit{
		{"../replica/serve.go", "e.Began > 0 && e.Began < r.CompleteSince", "e.Began > 0 && r.CompleteSince < 0"}}},
	{rule: "R1", name: "a page is located by counts that are ahead of its scan", seed: 4503599627370540, edits: []edit{
		{"../replica/read.go", "if lsn > r.Log.Overlay.Written || r.Log.Wiping > 0 {", "if lsn == shard.Unsettled {"}}},
	{rule: "R1", name: "a list continues from a later scan", seed: 40532396646336026, slow: true, edits: []edit{
		{"list_test.go", "	rows, op := c.view, c.attempt.op\n", "	rows, op := inOrder(n.tables[c.attempt.op.shard].records), c.attempt.op\n"}}},
	{rule: "R2", name: "a count at a backup does not wait for its leader", seed: 9007199254741118, edits: []edit{
		{"../replica/serve.go", "committed := r.Backing.LeaderApplied", "committed := r.Log.Applied"}}},
	{rule: "R2", name: "a count at a backup needs no lease", seed: 27021597764223078, edits: []edit{
		{"../replica/serve.go", "if now < r.LeaseUntil {", "if now < r.LeaseUntil || !isLeader {"}}},
	{rule: "R3", name: "an unresponsive neighbour is granted leases", seed: 207, single: true, edits: []edit{
		{"../lease/ping.go", "covered && !unanswered && eligible", "covered && eligible"}}},
	{rule: "R3", name: "a leader that is reported as unresponsive continues without its backup", test: "TestLeaderReportedAsUnresponsiveYields", unreached: "a leader waits for a backup that pings (R29), which mostly takes over first", edits: []edit{
		{"../lease/tick.go", "(reported &&", "(reported && now < 0 &&"}}},
	{rule: "R3", name: "an isolated leader continues without its backup", seed: 40532396646336245, single: true, edits: []edit{
		{"../lease/step.go", "p.Unheard = isolated", "p.Unheard = isolated && e.Now < 0"}}},
	{rule: "R3", name: "a lease starts at the pong instead of the ping", seed: 941252322120434660, edits: []edit{
		{"../lease/ping.go", "claim.Epoch, Until: e.At + p.Timing.Lease", "claim.Epoch, Until: e.Now + p.Timing.Lease"}}},
	{rule: "R3", name: "a promise is forgotten at a view change", seed: 382805968326492914, edits: []edit{
		{"../lease/view.go", "s.Proposed = shard.View{}\n", "s.Proposed = shard.View{}\n\t\ts.Answered = e.Now - p.Timing.Grace\n"}}},
	{rule: "R3", name: "a promise is forgotten at a restart", test: "TestStartCountsAsAPromise", unreached: "not hit in thousands of seeds: the backup must restart, learn its view and win within 100 ms, just when its leader is cut off", edits: []edit{
		{"../lease/session.go", "Share{Shard: s, Answered: now}", "Share{Shard: s, Answered: now - c.Timing.Grace}"}}},
	{rule: "R3", name: "the grace has no margin for clock drift", seed: 2918, slow: true, edits: []edit{
		{"../lease/timing.go", "Grace:     120 * ms", "Grace: 92 * ms"},
		{"../greeting.go", "grace >= lease && grace-lease >= lease/Drift", "lease < 1<<62"},
		{"../lease/ping.go", "shard.Covers(p.Timing.Grace, e.Lease)", "e.Lease < 1<<62"}}},
	{rule: "R24", name: "a leader does not tell its backup which write it is missing", test: "TestLeaderReportsMissingWrite", unreached: "a log must lose its end just before the leader becomes unresponsive, which two in some 15,000 seeds do", edits: []edit{
		{"../lease/ping.go", "&& s.Lacked.LSN > 0:", "&& s.Lacked.LSN > 0 && s.Restarted:"}}},
	{rule: "R25", name: "a lease is granted that is longer than the granting node's grace", seed: 618, edits: []edit{
		{"../lease/ping.go", "shard.Covers(p.Timing.Grace, e.Lease)", "e.Lease < 1<<62"}}},
	{rule: "R25", name: "a node that restarts with a shorter grace forgets its earlier promises", test: "TestLongerPreviousGraceIsWaitedOut", unreached: "only one run in many thousands hits it", edits: []edit{
		{"../lease/timing.go", "\tif former > grace {\n\t\treturn former\n\t}\n\treturn 0\n", "\treturn 0\n"}}},
	{rule: "R25", name: "handshakes accept incompatible lease times, and pings omit theirs", seed: 618, edits: []edit{
		{"../greeting.go", "grace >= lease && grace-lease >= lease/Drift", "lease < 1<<62"},
		{"../lease/ping.go", "Lease:       p.Timing.Lease,", "Lease: 1,"}}},
	{rule: "R3", name: "leases are still granted after proposing a view change", seed: 9007199254740995, single: true, slow: true, edits: []edit{
		{"../lease/ping.go", "s.Proposed.Epoch > 0 || replacesPeer", "replacesPeer"}}},
	{rule: "R3", name: "a lease for any epoch is accepted", test: "TestLeasesAreOnlyForTheCurrentEpoch", unreached: "promises do not depend on epochs and outlast every lease, so a lease of an older epoch is still backed by one", edits: []edit{
		{"../lease/ping.go", "if claim.Shard != s.Shard || claim.Epoch != s.View.Epoch {", "if claim.Shard != s.Shard {"},
		{"../lease/ping.go", "if !s.Known || claim.Shard != s.Shard || claim.Epoch != s.View.Epoch {", "if !s.Known || claim.Shard != s.Shard {"},
		{"../lease/ping.go", "Epoch: claim.Epoch, Until: e.At", "Epoch: s.View.Epoch, Until: e.At"}}},
	{rule: "R3", name: "a lease survives a view change", test: "TestALeaseEndsWithItsView", unreached: "promises do not depend on epochs and outlast every lease, so a lease of an older view is still backed by one", edits: []edit{
		{"../replica/view.go", "r.LeaseUntil = 0", "_ = r.LeaseUntil"}}},
	{rule: "R4", name: "a leader in sync needs no lease", seed: 194, edits: []edit{
		{"../replica/serve.go", "if now < r.LeaseUntil {", "if now < r.LeaseUntil || isLeader {"}}},
	{rule: "R5", name: "a leader without a backup serves immediately", seed: 382805968326492914, edits: []edit{
		{"../lease/view.go", "FreeFrom:  promiseEnd(&p, s)", "FreeFrom: 0"}}},
	{rule: "R5", name: "the backup takes over without waiting for its promise", seed: 67553994410557480, edits: []edit{
		{"../lease/tick.go", "max(s.Answered, s.SilentSince) + max(p.Timing.Grace, timeout)", "s.Answered + p.Timing.Grace/2 + 0*timeout"},
		{"../lease/view.go", "FreeFrom:  promiseEnd(&p, s)", "FreeFrom: s.Answered"}}},
	{rule: "R6", name: "a proposal wins regardless of its epoch", seed: 319755573543305422, edits: []edit{
		{"../views/state.go", "old.Epoch == p.Epoch && p.View.Epoch == p.Epoch+1", "old.Epoch >= p.Epoch"},
		{"../views/state.go", "views[p.Shard] = p.View", "views[p.Shard] = shard.View{old.Epoch + 1, p.View.Leader, p.View.Backup, p.View.InSync, p.View.Witness}"}}},
	{rule: "R6", name: "a replica out of sync becomes leader", seed: 4503599627370500, edits: []edit{
		{"../lease/tick.go", "\t\tcase s.View.InSync && !p.Leaving:", "\t\tdefault:"},
		{"../views/state.go", "old.InSync || shard.Witnessed(p.View)", "true"}}},
	{rule: "R6", name: "an open proposal is not repeated", seed: 11, single: true, edits: []edit{
		{"../lease/view.go", "s.AskedAt == 0 || now-s.AskedAt >= p.Timing.AskEvery", "s.AskedAt == 0"},
		{"../lease/view.go", "\t\tp.Shares[i].AskedAt = 0\n", "\t\t_ = i\n"}}},
	{rule: "R6", name: "a node that is out of contact still proposes", seed: 67553994410573565, single: true, edits: []edit{
		{"../views/message.go", "if m.GetFrom() == c.Self && !c.inContact {", "if m.GetFrom() == 0 {"}}},
	{rule: "R6", name: "a Raft leader without a quorum still resets election timers", test: "TestServiceLeaderThatHearsNobody", unreached: "its connections break soon after, which also stops it from resetting timers", edits: []edit{
		{"../views/storage.go", "!c.inContact && c.Lead == c.Self", "false"}}},
	{rule: "R6", name: "a Raft leader that cannot be sent to still resets election timers", seed: 40532396646346801, single: true, edits: []edit{
		{"../views/message.go", "usable := !member || c.greeted[node]", "usable := true"}}},
	{rule: "R7", name: "a leader that has set the re-admission barrier needs no lease", seed: 202661983231674774, edits: []edit{
		{"../replica/serve.go", "\tcase r.View.InSync || r.Repair.AckRequired: // rule R4", "\tcase r.View.InSync:"}}},
	{rule: "R7", name: "a leader that has set the re-admission barrier does not wait for acks", seed: 13510798882111524, edits: []edit{
		{"../replica/leader.go", "until = min(max(acked, r.Repair.Barrier), r.Leading.Sequenced)", "until = r.Leading.Sequenced"}}},
	{rule: "R7", name: "re-admission is proposed before the backup has caught up", test: "TestCaughtUpWaitsForTheBarrier", unreached: "not hit in thousands of seeds: the leader must die, and lose what it had sent, in the few ms between the notice and the last ack", edits: []edit{
		{"../replica/repair.go", "r.Stream.Agreed && r.Stream.PeerStored >= repair.Barrier", "r.Stream.Agreed"},
		{"../replica/repair.go", "repair.Owed || r.Stream.PeerStored < repair.Sent", "repair.Owed || r.Stream.PeerStored < repair.Sent && !repair.AckRequired"}}},
	{rule: "R7", name: "a broken stream undoes the re-admission barrier", seed: 31525197391593482, edits: []edit{
		{"../replica/leader.go", "r.Repair = Repair{AckRequired: r.Repair.AckRequired, Barrier: max(r.Repair.Barrier, r.Log.Submitted)}", "r.Repair = Repair{}"}}},
	{rule: "R7", name: "a suspended backup is readmitted", single: true, seed: 1798286518613143, edits: []edit{
		{"../lease/notice.go", "p.PeerUnhealthy && !p.Unhealthy", "false"}}},
	{rule: "R8", name: "a restarted leader keeps leading", seed: 193654783976931420, edits: []edit{
		{"../lease/view.go", "inherited || (s.Restarted && v.InSync)", "inherited && false"}}},
	{rule: "R8", name: "a restarted leader without a backup keeps its epoch", seed: 558446353793943738, slow: true, edits: []edit{
		{"../lease/view.go", "inherited || (s.Restarted && v.InSync)", "v.InSync && (inherited || s.Restarted)"}}},
	{rule: "R8", name: "a restarted node trusts the views on its disk", seed: 4390, slow: true, edits: []edit{
		{"../views/load.go", "CatchingUp:    true,", ""}}},
	{rule: "R9", name: "a restarted leader requests leases, and its backup keeps granting them", seed: 99, single: true, edits: []edit{
		{"../lease/ping.go", "s.LeaderRestarted = !shard.Alone(s.View)", "s.LeaderRestarted = false"},
		{"../lease/ping.go", "s.Proposed.Epoch == 0 && !s.Restarted &&", "s.Proposed.Epoch == 0 &&"}}},
	{rule: "R9", name: "a restarted leader waits for its backup forever", seed: 18014398509482122, edits: []edit{
		{"../lease/tick.go", "now-max(s.Since, p.PeerSince) > p.Timing.FreshFor", "false"}}},
	{rule: "R10", name: "a new leader serves before its disk has every write", test: "TestANewLeaderStoresBeforeItServes", unreached: "a write that takes a whole grace period has suspended the node by then (R12), and a handover waits until everything is stored", edits: []edit{
		{"../replica/view.go", "r.Leading.Takeover = r.Log.Submitted", "r.Leading.Takeover = 0"}}},
	{rule: "R10", name: "a new leader forgets the request ids that it received as backup", seed: 63050394783186948, edits: []edit{
		{"../replica/backup.go", "\t\tremember(&r.Log.Window, fresh, nodesNeeded(r))\n", ""}}},
	{rule: "R11", name: "a write takes the epoch in which it is stored", seed: 8, edits: []edit{
		{"../replica/leader.go", "\treturn persist(", "\tfor lsn := r.Log.Submitted; lsn < until; lsn++ {\n\t\tentryRange(r.Leading.Newest, lsn, until)[0].Epoch = r.View.Epoch\n\t}\n\treturn persist("}}},
	{rule: "R11", name: "a leader's history misses an epoch", seed: 1082, slow: true, edits: []edit{
		{"../replica/leader.go", "\treturn persist(", "\thistory := r.Log.History\n\tdefer func() { r.Log.History = history }()\n\treturn persist("}}},
	{rule: "R12", name: "a Raft leader that steps down in a stall waits a full timeout to campaign", test: "TestServiceLeaderThatStepsDownStandsAgain", unreached: "nodes stay in Raft while all disks stall (R29), so their leader seldom steps down", edits: []edit{
		{"../views/election.go", "c.leaderHeardAt -= c.electionTimeout", "c.leaderHeardAt -= 0"}}},
	{rule: "R12", name: "a node with a slow disk keeps granting leases", seed: 27, single: true, edits: []edit{
		{"../lease/health.go", "p.Unhealthy = hangs || p.Disk == shard.DiskSlow", "p.Unhealthy = hangs"}}},
	{rule: "R12", name: "a vote request delayed by a stall is dropped, and the deposed leader waits a full timeout", test: "TestServiceAfterAStallOfACandidate", unreached: "one run in a thousand of those in which all disks stall shows it", edits: []edit{
		{"../views/message.go", "return m.GetType() == raftpb.MsgVote || ", "return "},
		{"../views/message.go", "if deposed && status.GetVote() == 0 {", "if deposed && status.GetTerm() == 0 {"}}},
	{rule: "R13", name: "a wiped store keeps its roles", test: "TestServiceWipedNodeJoins", unreached: "not hit in thousands of seeds: a store is ignored until its handshake is checked, and its peer takes over before it is replaced", edits: []edit{
		{"../views/membership.go", "if v.Leader == node && (v.InSync || !sameStore) {", "if v.Leader == node && !v.InSync && !sameStore {"},
		{"../views/membership.go", "shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: v.Backup}", "shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: v.Backup, InSync: v.InSync}"}}},
	{rule: "R13", name: "pings from another store are accepted", test: "TestAnotherStoreIsIgnored", unreached: "not hit in thousands of seeds: a non-member knows no view and lists no shard, and a dead store's frames seldom outlive its membership", edits: []edit{
		{"../lease/ping.go", "if ignoresPing(&p, e) {\n\t\treturn p, out", "if e.Start < p.PeerStart || p.Stopped {\n\t\treturn p, out"},
		{"../lease/ping.go", "if e.Store != p.Store || p.Stopped {", "if p.Stopped {"}}},
	{rule: "R15", name: "a backup's log that is ahead of the leader's is accepted", seed: 45035996273705430, slow: true, edits: []edit{
		{"../replica/repair.go", "isPrefix := e.LSN <= r.Leading.Sequenced && (e.LSN == 0", "isPrefix := (e.LSN == 0"}}},
	{rule: "R15", name: "the epoch of a position is not compared", seed: 1715871458028160084, slow: true, edits: []edit{
		{"../replica/repair.go", "(e.LSN == 0 || epochOf(r, e.LSN) == e.LastEpoch)", "(e.LSN == 0 || epochOf(r, e.LSN) < 1<<62)"}}},
	{rule: "R15", name: "an ack from an older stream is accepted", test: "TestStoredOfAnotherStream", unreached: "not hit in thousands of seeds: a backup keeps what it has stored, unless a snapshot wipes it in the same epoch", edits: []edit{
		{"../replica/leader.go", "if e.Stream != r.Stream.Number || r.View.Leader != r.Self || e.Epoch < r.Stream.AskedIn {", "if r.View.Leader != r.Self {"}}},
	{rule: "R15", name: "entries from an older stream are accepted", test: "TestBackupRefusesGaps", unreached: "not hit in thousands of seeds: the checks of LSN and epoch reject them in almost every case", edits: []edit{
		{"../replica/backup.go", "if !fromLeader(r, e) || !r.Known || r.Backing.Filling {", "if r.Backing.Upstream == nil || r.View.Leader == r.Self || !r.Known || r.Backing.Filling {"}}},
	{rule: "R15", name: "a stream begins before its epoch is known", seed: 4, slow: true, edits: []edit{
		{"../replica/backup.go", "	case !r.Known || e.Epoch > r.View.Epoch || ", "	case !r.Known || "},
		{"../replica/repair.go", "current := e.Stream == r.Stream.Number && e.Epoch == r.View.Epoch &&", "current := e.Stream == r.Stream.Number &&"},
		{"../replica/leader.go", " || e.Epoch < r.Stream.AskedIn {", " {"}}},
	{rule: "R15", name: "a late position request from an older connection is accepted", seed: 3805541685128129712, slow: true, edits: []edit{
		{"../replica/backup.go", "e.Stream <= b.Newest.Stream {", "e.Stream == b.Newest.Stream {"},
		{"../replica/backup.go", "if e.Epoch < b.Newest.Epoch || ", "if "}}},
	{rule: "R15", name: "a snapshot is acknowledged before the wipe is stored", test: "TestNothingIsStoredBeforeTheWipe|TestSnapshotIsOwedUntilStored", unreached: "not hit in thousands of seeds: both must crash within one sync of the backup's disk", edits: []edit{
		{"../replica/disk.go", "} else if r.Log.Wiping > 0 {", "} else if false {"},
		{"../replica/disk.go", "r.Backing.Upstream == nil || r.Log.Wiping != 0 {", "r.Backing.Upstream == nil {"},
		{"../replica/repair.go", "if repair.Owed || r.Stream.PeerStored < repair.Sent {", "if r.Stream.PeerStored < repair.Sent {"}}},
	{rule: "R15", name: "an interrupted snapshot is never wiped", test: "TestABrokenOffSnapshotIsDropped", unreached: "the WAL of a leader that had to send a snapshot is too short for a repair, so another snapshot follows and wipes the replica", edits: []edit{
		{"../replica/snapshot.go", "case incoming.Filling:", "case false:"}}},
	{rule: "R16", name: "entries are not checked against the history", seed: 675539944105574988, slow: true, edits: []edit{
		{"../replica/repair.go", "return entry.LSN == want && entry.Epoch == epoch", "return entry.LSN == want && epoch > 0"}}},
	{rule: "R16", name: "the first LSN that is read is not checked", seed: 224, edits: []edit{
		{"disk_test.go", "if n := &s.wal[i]; replica.Follows(history, first, n) {", "if n := &s.wal[i]; replica.Follows(history, first, n) || len(list) == 0 && n.LSN > first && n.LSN <= last {"},
		{"disk_test.go", "list, first = append(list, *n), first+1\n		}\n	}\n	return list", "list, first = append(list, *n), n.LSN+1\n		}\n	}\n	return list"}}},
	{rule: "R17", name: "a replay skips the batch after a shard's flushed position", seed: 6, edits: []edit{
		{"../recovery.go", "return applied < sequence", "return applied+1 < sequence"}}},
	{rule: "R17", name: "the WAL is pruned before it is flushed", seed: 2, edits: []edit{
		{"../recovery.go", "s.Last > flushed || ", ""}}},
	{rule: "R17", name: "an interrupted repair does not release its turn", test: "TestRepairsGiveTheirPlaceBack", unreached: "the next stream or the next repair of that shard releases it, so other repairs only wait longer", edits: []edit{
		{"../replica/repair.go", "if r.Leading.HoldsTurn && !inFlight {", "if r.Leading.HoldsTurn && !inFlight && r.Repair.Compared {"}}},
	{rule: "R18", name: "request ids are forgotten", seed: 2, edits: []edit{
		{"../replica/write.go", "if done != nil {\n", "if done != nil && e.Now < 0 {\n"}}},
	{rule: "R18", name: "request ids are dropped by count", seed: 2, edits: []edit{
		{"../replica/window.go", "w.Chunks[0].Writes[0].Until < now ||", "w.Chunks[0].Writes[0].Until < now || countWrites(w) > 2 ||"}}},
	{rule: "R18", name: "request ids are forgotten at a restart", seed: 27021597764222980, edits: []edit{
		{"node_test.go", "Window: d.window(),", ""}}},
	{rule: "R18", name: "request ids are not sent with a snapshot", seed: 27021597764222990, edits: []edit{
		{"repair_test.go", "window: d.window()}", "window: nil}"}}},
	{rule: "R18", name: "an overdue write is sequenced", seed: 360, edits: []edit{
		{"../replica/write.go", "if e.Now > e.Deadline {", "if e.Deadline == 0 {"}}},
	{rule: "R83", name: "a stamp's age ignores that a pong was delayed", test: "TestStampAge", unreached: "it has no HTTP clients", edits: []edit{
		{"../stamp.go", "now + s.Most + drift(s, now) - then", "now + s.Least + drift(s, now) - then"}}},
	{rule: "R20", name: "a negative result is trusted while another attempt may still succeed", seed: 4, edits: []edit{
		{"client_test.go", "t.done || t.sent < t.op.overdue", "t.done"}}},
	{rule: "R21", name: "a relayed write whose response was lost counts as rejected", test: "TestAcceptReply", unreached: "only one run in many thousands hits it", edits: []edit{
		{"../../gateway/router/attempt.go", "wire.AnswerLost", "wire.BadRequest"}}},
	{rule: "R21", name: "relayed requests are left with a hung leader", seed: 37, single: true, slow: true, edits: []edit{
		{"../replica/view.go", "\t\tout = append(out, Effect{Kind: TakeBackRelayed, To: v.Backup})\n", ""},
		{"client_test.go", "r.request.Kind == replica.WriteAsked {\n", "r.request.Kind == replica.WriteAsked && w.now < 0 {\n"}}},
	{rule: "R21", name: "a relayed write has no deadline", seed: 4503599627371580, edits: []edit{
		{"client_test.go", "w.clock(s.to) - w.clock(n) - w.delay(2*ms)", "w.clock(s.to) - w.clock(n) + 1000*ms"}}},
	{rule: "R21", name: "the backup serves a get itself", seed: 4503599627370510, slow: true, edits: []edit{
		{"../replica/serve.go", "byID := e.Kind == WriteAsked || e.Kind == GetAsked", "byID := e.Kind == WriteAsked"}}},
	{rule: "R22", name: "a kind of entry is proposed before the cluster runs its version", seed: 22, edits: []edit{
		{"../views/message.go", "if rule, ok := c.Mine.Rules[numbers[1]]; !ok || rule.Since > c.State.Version {", "if _, ok := c.Mine.Rules[numbers[1]]; !ok {"}}},
	{rule: "R22", name: "an older node skips an entry that it cannot read", seed: 22, edits: []edit{
		{"../views/message.go", "if rule, ok := c.Mine.Rules[numbers[1]]; !ok || rule.Since > c.State.Version {", "if _, ok := c.Mine.Rules[numbers[1]]; !ok {"},
		{"../views/entry.go", "return state, fmt.Errorf(unreadableEntry+\"unknown kind %d\", ErrVersion, numbers[1])", "return state, nil"}}},
	{rule: "R23", name: "the start of a stale copy is accepted", seed: 31525197391593500, slow: true, edits: []edit{
		{"../views/start.go", "return known.Number > 0 && !slices.Contains(remembered, known)", "return false && slices.Contains(remembered, known)"},
		{"../views/message.go", "m.Commit = proto.Uint64(stored)", "m.Commit, c.staleReason = proto.Uint64(stored), \"\""}}},
	{rule: "R23", name: "a stale copy is accepted once it has been started often enough", seed: 40532396646334680, slow: true, edits: []edit{
		{"../views/start.go", "return known.Number > 0 && !slices.Contains(remembered, known)", "return remembered[0].Number <= known.Number && !slices.Contains(remembered[:1], known)"},
		{"../views/message.go", "m.Commit = proto.Uint64(stored)", "m.Commit, c.staleReason = proto.Uint64(stored), \"\""}}},
	{rule: "R23", name: "a stale copy's short Raft log goes unnoticed if it does not know the leader", test: "TestServiceLostItsLogBeforeTheLeaderJoined", unreached: "only one run in many thousands hits it", edits: []edit{
		{"../views/message.go", "\t\tm.Commit = proto.Uint64(stored)\n", "\t\tm.Commit = proto.Uint64(stored)\n\t\tif !member {\n\t\t\tc.staleReason = \"\"\n\t\t}\n"}}},
	{rule: "R23", name: "a start is recorded at the handshake, before it is checked", test: "TestAGreetingAloneDoesNotCount", unreached: "not hit in thousands of seeds: a stale copy that was started several times must complete one handshake before the other", edits: []edit{
		{"../views/step.go", "onJoin(c, e, out)", "onJoin(onStartHeard(c, e), e, out)"}}},
	{rule: "R23", name: "a stale copy votes", seed: 121597189939003420, slow: true, edits: []edit{
		{"../views/start.go", "if e.Kind == PeerGreeted && isStaleCopy(", "if e.Kind == PeerGreeted && e.To < 0 && isStaleCopy("}}},
	{rule: "R24", name: "a leader forgets a failed backup that it cannot drop immediately", test: "TestFailedBackupIsDroppedAfterSuspensionEnds", unreached: "no run in many thousands hits it", edits: []edit{
		{"../lease/notice.go", "s.BackupFailed = true", "s.BackupFailed = false"}}},
	{rule: "R24", name: "a backup that is missing writes takes over", seed: 40532396646334910, slow: true, edits: []edit{
		{"../lease/tick.go", "return due && !s.Behind && !awaitsReport", "return due && !awaitsReport"},
		{"../lease/view.go", "s.Proposed.Epoch == 0 || s.Behind ||", "s.Proposed.Epoch == 0 ||"}}},
	{rule: "R24", name: "a restarted backup takes over before its leader has reported its position", test: "TestRestartedBackupWaitsForLeadersPosition", unreached: "only one run in many thousands hits it", edits: []edit{
		{"../lease/tick.go", "return due && !s.Behind && !awaitsReport", "return due && !s.Behind && (!awaitsReport || s.Unverified)"}}},
	{rule: "R24", name: "a restarted backup takes over with an empty suffix while its leader pings", witness: true, seed: 3491904576994902, slow: true, edits: []edit{
		{"../lease/witness.go", "now < s.SuspectUntil", "s.SuspectUntil < 0"}}},
	{rule: "R24", name: "a leader's timeout starts before the views were learned", seed: 1184446701998440752, slow: true, edits: []edit{
		{"../lease/tick.go", "max(s.Answered, s.SilentSince) + max(p.Timing.Grace, timeout)", "s.Answered + max(p.Timing.Grace, timeout)"}}},
	{rule: "R24", name: "a restarted backup serves before the logs were compared", seed: 112589990684264270, slow: true, edits: []edit{
		{"../replica/serve.go", "!r.Verified && now < r.LeaseUntil:", "!r.Verified && now < 0:"}}},
	{rule: "R24", name: "a backup that returns with less than it has acked is accepted", test: "TestBackupThatComesBackWithLess", unreached: "not hit in thousands of seeds: the leader must die within the ms that it takes to resend its applied entries", edits: []edit{
		{"../replica/repair.go", "max(r.Log.Applied, r.Leading.Takeover, r.Stream.PeerStored)", "max(r.Log.Applied, r.Leading.Takeover)"}}},
	{rule: "R24", name: "a leadership is handed to a backup that was not compared", test: "TestHandingOver", unreached: "not hit in thousands of seeds: a stale copy of a backup must return just when its leader hands over, between the connection and the comparison", edits: []edit{
		{"../replica/leader.go", "idle && stream.Agreed && stream.PeerStored >= leading.Sequenced {", "idle {"}}},
	{rule: "R26", name: "a write that waited for a file read ignores the writes made meanwhile", seed: 45035996273706638, edits: []edit{
		{"../replica/write.go", "last == nil && e.Began > 0 {", "last == nil && e.Began < 0 {"}}},
	{rule: "R26", name: "a file read from before the replica had all acknowledged writes decides a write", test: "TestWriteThatWaitedForAFileThroughAView", unreached: "not hit in thousands of seeds: a leadership must be lost and regained during a single read", edits: []edit{
		{"../replica/serve.go", "e.Began < r.CompleteSince {", "e.Began < r.CompleteSince && e.Kind != WriteAsked {"}}},
	{rule: "R26", name: "a leader whose reads hang keeps its shards", seed: 17, single: true, edits: []edit{
		{"../lease/health.go", "shard.Since(p.Unreadable, e.Disk != shard.DiskHealthy, e.Now)", "0"}}},
	{rule: "R26", name: "a node whose replica loop hangs keeps granting leases", seed: 69, single: true, edits: []edit{
		{"../lease/health.go", "hangs := p.Held > 0 && now-p.Held > shard.HeldFor+p.Slack", "hangs := p.Held < 0"}}},
	{rule: "R26", name: "a leader whose reads fail keeps its shard", seed: 125, single: true, edits: []edit{
		{"../lease/notice.go", "shard.Since(s.Unreadable, e.Notice == shard.ReadsFail, e.Now)", "0"}}},
	{rule: "R26", name: "file reads are queued without a time limit", test: "TestWhichReadsWait", unreached: "while reads hang they would take the slots of connections, which are not simulated", edits: []edit{
		{"../diskhealth.go", "return ahead <= 0 || p.Waiting < maxQueuedReads && takes*ahead/int64(p.Places) <= until-now", "return ahead < 1<<62 || takes < until-now"},
		{"reads_test.go", "if one.until >= w.now {", "if one.until > 0 {"}}},
	{rule: "pause", name: "a leader counts its own pause against its backup", test: "TestPausedLeaderDoesNotBlameItsBackup", unreached: "rarely hit, because an isolated node waits as well", edits: []edit{
		{"../replica/leader.go", "\tcase gap > shard.PauseGap:", "\tcase gap < 0:"}}},
	{rule: "R29", name: "a disk counts as slow without a comparison", seed: 7, single: true, edits: []edit{
		{"../lease/health.go", "(e.Faster || !e.Compares)", "(e.Faster || e.Now > 0)"},
		{"../lease/health.go", "p.PeerStalled && !p.Comparison.Faster", "p.PeerStalled && p.Stopped"}}},
	{rule: "R29", name: "a node whose own disk stalls replaces a suspended peer", seed: 76561193665298759, single: true, edits: []edit{
		{"../lease/health.go", "p.PeerStalled && !p.Comparison.Faster", "p.PeerStalled && p.Stopped"}}},
	{rule: "R29", name: "a finished suspension counts towards a peer's timeout", seed: 13510798882111495, single: true, edits: []edit{
		{"../lease/step.go", "resumed || peerResumed", "resumed && peerResumed && p.Stopped"}}},
	{rule: "R29", name: "a node waits for a peer of an earlier release to compare", seed: 279, single: true, edits: []edit{
		{"../lease/health.go", "(e.Faster || !e.Compares)", "e.Faster"}}},
	{rule: "R29", name: "a slow disk is trusted before the next write is done", seed: 151, single: true, edits: []edit{
		{"../diskhealth.go", "case slow, unproven:", "case slow, unproven && write < 0:"}}},
	{rule: "R29", name: "a late backup is dropped before the budget requires it", seed: 55, single: true, edits: []edit{
		{"../lease/health.go", "s.LateSince >= p.Timing.Grace*2/3+p.Slack", "s.LateSince >= p.Slack"}}},
	{rule: "R29", name: "a late backup is dropped after it has caught up", seed: 1798264897593079, single: true, edits: []edit{
		{"../lease/health.go", "s.LateAt-s.LateSince >=", "now-s.LateSince >"}}},
	{rule: "R29", name: "a late backup is still granted leases", seed: 119, single: true, edits: []edit{
		{"../lease/ping.go", "&& !isLate(s, e.Now)", "&& !isLate(s, 2*e.Now)"}}},
	{rule: "R29", name: "a backup that was dropped once is backed off", seed: 119, single: true, edits: []edit{
		{"../replica/view.go", "b.Drops > freeDrops", "b.Drops > 0"}}},
	{rule: "R30", name: "timeouts ignore slow pings", seed: 4503599627370527, single: true, edits: []edit{
		{"../lease/timing.go", "return max(p.Slack, wanted)", "return min(0, max(0, wanted))"}}},
	{rule: "R30", name: "sustained load earns no more slack than a pause", seed: 121597189939003423, single: true, edits: []edit{
		{"../lease/timing.go", "limit = maxSlack", "limit = briefSlack"}}},
	{rule: "R30", name: "a single pause counts as sustained load", seed: 4503599627370543, single: true, edits: []edit{
		{"../lease/timing.go", "p.Load.SlowShare >= sustainedLoad", "p.Load.SlowShare >= 0"}}},
	{rule: "stop", name: "a node says goodbye while it still serves requests", test: "TestAStoppingNodeServesNothing", unreached: "not hit in thousands of seeds: the stopping node's last lease ends within 20 ms of its peer continuing without it", edits: []edit{
		{"../replica/step.go", "r.Stopping = true", "r.Stopping = false"}}},
	{rule: "stop", name: "a leader keeps serving during a handover", test: "TestHandingOver", unreached: "few runs hit it", edits: []edit{
		{"../replica/serve.go", "case isLeader && r.Leading.Draining:", "case isLeader && r.Leading.Draining && now < 0:"}}},
	{rule: "stop", name: "a stopping leader keeps its backup's backoff", test: "TestLeaverLetsItsBackupInAtOnce", unreached: "only one run in many thousands hits it", edits: []edit{
		{"../replica/view.go", "\t\tr.Backoff.Until = 0\n", ""}}},
	{rule: "preferred", name: "a node that stops being the preferred leader never becomes it again", seed: 31525197391593556, edits: []edit{
		{"../lease/view.go", "preferred[s.Shard] == p.Peer, e.Now)", "preferred[s.Shard] == p.Peer || s.PeerPreferred > 0, e.Now)"}}},
	{rule: "preferred", name: "a shard is handed to a suspended node", test: "TestNoHandoverToASuspendedPeer", unreached: "it only delays a takeover, if a disk hangs just as a shard returns after an earlier fault", edits: []edit{
		{"../lease/tick.go", "serves := !p.PeerUnhealthy && ", "serves := "}}},
	{rule: "stop", name: "a leadership is handed over with writes pending", seed: 72057594038028266, slow: true, edits: []edit{
		{"../replica/leader.go", "if leading.Draining && idle && stream.Agreed && stream.PeerStored >= leading.Sequenced {", "if _ = idle; leading.Draining {"},
		{"../replica/serve.go", "case isLeader && r.Leading.Draining:", "case isLeader && r.Leading.Draining && now < 0:"}}},
	{rule: "pause", name: "a paused leader drops its backup as soon as it resumes", test: "TestPauseDoesNotTimeOutTheBackup", unreached: "only one run in many thousands hits it", edits: []edit{
		{"../lease/health.go", "if e.Now-p.LastTick > shard.PauseGap {", "if p.LastTick < 0 {"}}},
	{rule: "damage", name: "a corrupt replica keeps serving", seed: 248, edits: []edit{
		{"../replica/serve.go", "\tcase r.Damage.Reason != \"\":\n\t\treturn", "\tcase r.Damage.Reason != \"\" && now < 0:\n\t\treturn"}}},
	{rule: "damage", name: "a leftover block in a recycled WAL file is accepted", seed: 2, edits: []edit{
		{"../../node/wal/scan.go", "ours := belongsTo(h, logID, number)", "ours := belongsTo(h, logID, h.segment)"}}},
	{rule: "damage", name: "a batch is accepted although only its first block was written", seed: 4503599627370500, edits: []edit{
		{"../../node/wal/scan.go", "b.states[at+i] != written || !continues(b.headers[at+i], first, i)", "b.states[at] != written || first.index != 0 || b.states[at+i] == corrupt || b.headers[at+i].logID == 0"}}},
	{rule: "damage", name: "batches that are missing from the WAL go unnoticed", seed: 2, edits: []edit{
		{"../recovery.go", "if lost[s] || uncertain[s] || begunAfterBad || tailLost {", "if s == RaftShard && (lost[s] || uncertain[s] || begunAfterBad || tailLost) {"}}},
	{rule: "damage", name: "the end of the WAL is trusted although more was recorded as synced", seed: 13510798882111564, slow: true, edits: []edit{
		{"../recovery.go", "begunAfterBad || tailLost {", "begunAfterBad || tailLost && false {"}}},
	{rule: "damage", name: "a corrupt backup reports its position and is repaired from the WAL", test: "TestDamagedBackupIsNotFed", unreached: "it is readmitted, but grants no leases and drops its data once it is out of sync, so no write is lost", edits: []edit{
		{"../replica/backup.go", "if r.Damage.Reason != \"\" || r.Log.Applied != r.Log.Submitted || r.Log.Wiping != 0", "if r.Log.Applied != r.Log.Submitted || r.Log.Wiping != 0"}}},
	{rule: "damage", name: "a corruption mark applies to later copies", test: "TestMarksSpeakOfOneCopy", unreached: "an intact copy is treated as corrupt, which costs a rebuild but loses no write", edits: []edit{
		{"../recovery.go", "(m.Copy == at || m.Accepting)", "(m.Copy <= at || m.Accepting)"}}},
	{rule: "damage", name: "a corrupt backup drops its data in the same epoch", seed: 22517998136852686, edits: []edit{
		{"../replica/copy.go", "r.View.Epoch <= r.Damage.Epoch {", "r.View.Epoch < r.Damage.Epoch {"}}},
	{rule: "damage", name: "a corrupt leader hands over, which restarts the timeout", seed: 3632657059995369, single: true, slow: true, edits: []edit{
		{"../lease/tick.go", "s.Drain == 0 && !s.Damaged", "s.Drain == 0"}}},
	{rule: "damage", name: "a corrupt replica keeps granting leases", seed: 51, single: true, edits: []edit{
		{"../lease/notice.go", "\t\t\ts.Damaged = e.Notice == shard.CopyDamaged\n\t\t\ts.DamagedIn = e.Epoch\n", ""}}},
	{rule: "R1", name: "a get returns a write before the replica knows that it is stored", test: "TestAGetThatIsAheadOfTheLogWaits", unreached: "RocksDB must get a write, and two gets must run, before the loop learns that it is stored", edits: []edit{
		{"../replica/read.go", "if shown > r.Log.Applied {", "if shown > r.Log.Submitted {"}}},
	{rule: "R17", name: "a repair that does not gain on new writes never gets priority", test: "TestARepairOvertakesAnyWriter", unreached: "simulated clients write too little", edits: []edit{
		{"../replica/repair.go", "		c.Lost++\n", ""}}},
	{rule: "R18", name: "the request id of a pending write ages", seed: 124, edits: []edit{
		{"../replica/window.go", "	if committed <= w.Aging {", "	if committed = max(r.Leading.Sequenced, r.Log.Submitted); committed <= w.Aging {"}}},
	{rule: "R18", name: "a repair reports live request ids as expired", seed: 468374361246531750, edits: []edit{
		{"../replica/window.go", "min(c.Writes[i].LSN-1, applied)", "applied"}}},
	{rule: "R27", name: "a snapshot is accepted regardless of its count and checksum", seed: 52, edits: []edit{
		{"../replica/snapshot.go", "e.Snapshot.Summed && got != want {", "e.Snapshot.Summed && got != got {"}}},
	{rule: "R27", name: "a snapshot that cannot be read back is accepted", seed: 4507997673881652, edits: []edit{
		{"../replica/snapshot.go", "shard.Copies(true, verified)", "shard.Copies(true, true, verified)"}}},
	{rule: "R27", name: "only the count of a snapshot is checked", seed: 116, edits: []edit{
		{"../replica/snapshot.go", "e.Snapshot.Summed && got != want {", "e.Snapshot.Summed && got.Users != want.Users {"}}},
	{rule: "R28", name: "a scrub leaves out the writes that the backup has and the leader has not stored", seed: 52, edits: []edit{
		{"../replica/scrub.go", "		recent = append(recent, *p.Entry)\n", ""}}},
	{rule: "R28", name: "a scrub compares only counts", seed: 174, edits: []edit{
		{"../replica/scrub.go", "if *round.Mine != *round.Theirs {", "if round.Mine.Users != round.Theirs.Users {"}}},
	{rule: "R28", name: "a snapshot overwrites a disputed replica", seed: 238, edits: []edit{
		{"../replica/repair.go", "&& r.Repair.First > 1 ", "&& r.Repair.First == 0 "},
		{"../replica/snapshot.go", "case shard.FateOf(oldCopy(r, 2)) == shard.Keep:", "case false:"}}},
	{rule: "R28", name: "a backup accepts a snapshot although only it knows of a dispute", seed: 10350, edits: []edit{
		{"../replica/snapshot.go", "case shard.FateOf(oldCopy(r, 2)) == shard.Keep:", "case false:"}}},
	{rule: "R28", name: "a disputed replica that is corrupt is dropped", seed: 46, edits: []edit{
		{"../replica/copy.go", "repairs, Disputed: r.Scrub.Dispute != \"\",", "repairs,"}}},
	{rule: "R28", name: "a corrupt replica is dropped in favour of one from an earlier release", seed: 62, edits: []edit{
		{"../replica/copy.go", "unverified && r.Scrub.OldPeer &&", "unverified && false &&"}}},

	{rule: "R31", name: "a learner takes over", resize: true, seed: 38280596832649218, slow: true, edits: []edit{
		{"../views/topology.go", "\t\tcutover := shard.View{Epoch: p.Epoch + 1,", "\t\tif learner != shard.NoNode && old == p.View && !old.InSync {\n\t\t\tstate.Views[p.Shard].Leader = learner\n\t\t}\n\t\tcutover := shard.View{Epoch: p.Epoch + 1,"}}},
	{rule: "R31", name: "a learner's old log is not compared", resize: true, seed: 2251799813685770, slow: true, edits: []edit{
		{"../replica/learner.go", " || e.LSN > 0 && epochOf(r, e.LSN) != e.LastEpoch", ""}}},
	{rule: "R32", name: "a cutover needs no drain", resize: true, seed: resizeSeeds + 0, slow: true, edits: []edit{
		{"../replica/view.go", "r.Leading.Draining = e.Kind == DrainAsked", "r.Leading.Draining = e.Kind == DrainAsked && !e.Cutover"}}},
	{rule: "R32", name: "a cutover is proposed while writes are pending", resize: true, seed: resizeSeeds + 0, edits: []edit{
		{"../replica/learner.go", "idle := len(r.Leading.Pending) == 0 && r.Log.Applied == r.Leading.Sequenced", "idle := true"}}},
	{rule: "R32", name: "a cutover is proposed while the learner is behind", resize: true, seed: resizeSeeds + 0, slow: true, edits: []edit{
		{"../replica/learner.go", "idle && hasStoredAll(l) && l.Stored == r.Log.Applied:", "idle:"}}},
	{rule: "R32", name: "the notice of an earlier drain counts", resize: true, seed: 376050568885436418, slow: true, edits: []edit{
		{"../lease/notice.go", " && e.At == s.Drain+drainLimit(p, s)", ""}}},
	{rule: "R33", name: "a cutover is proposed during the backup's lease", resize: true, seed: resizeSeeds + 0, edits: []edit{
		{"../lease/notice.go", " && now >= promiseEnd(p, s)", ""}}},
	{rule: "R33", name: "the backup is promised leases during the drain", resize: true, seed: resizeSeeds + 0, slow: true, edits: []edit{
		{"../lease/ping.go", "!withholds(s, e.Now)", "(!withholds(s, e.Now) || s.Cutover.Draining)"}}},
	{rule: "R33", name: "a restarted leader promises leases while a learner is named", resize: true, seed: resizeSeeds + 4, slow: true, edits: []edit{
		{"../lease/notice.go", "c.Named && s.Restarted", "false"}}},
	{rule: "R34", name: "a learner is removed without a new epoch", resize: true, seed: resizeSeeds + 0, slow: true, edits: []edit{
		{"../operation.go", "\tt.Operation.Cancelled = true\n", "\tt.Operation.Cancelled = true\n\tt.Learners = slices.Repeat([]int{NoNode}, len(views))\n"}}},
	{rule: "R34", name: "a learner's progress is kept across epochs", resize: true, seed: resizeSeeds + 0, slow: true, edits: []edit{
		{"../replica/view.go", "\tr.Learner = nil\n", "\tif next.View.Leader != r.View.Leader || next.View.Backup != r.View.Backup || !next.View.InSync {\n\t\tr.Learner = nil\n\t}\n"}}},
	{rule: "R34", name: "a cutover is granted in another epoch", resize: true, seed: 60798594969501730, edits: []edit{
		{"../views/topology.go", "old.Epoch == p.Epoch && p.View == cutover {\n", "p.View == cutover {\n\t\t\tcutover.Epoch = old.Epoch + 1\n"}}},
	{rule: "R34", name: "the epoch stays when a learner's store is replaced", resize: true, seed: 2251799813685442, slow: true, edits: []edit{
		{"../views/membership.go", "state.Views[s].Epoch++", "_ = s"}}},
	{rule: "R35", name: "the drain is cancelled after the cutover was proposed", resize: true, seed: 11258999068426240, edits: []edit{
		{"../lease/tick.go", "case s.Restarted || s.Proposed.Epoch > 0:", "case s.Restarted || s.Proposed.Epoch > 0 && !s.Cutover.Draining:"}}},
	{rule: "R36", name: "only the promise to the present peer is awaited", resize: true, seed: 2251799813685592, edits: []edit{
		{"../lease/assign.go", "s.Inherited = max(s.Inherited, s.Answered)", "s.Answered = 0"}}},
	{rule: "R36", name: "the readmission barrier is set before all promises end", resize: true, seed: 2251799813685592, slow: true, edits: []edit{
		{"../replica/repair.go", " && now >= r.FreeFrom", ""}}},
	{rule: "R36", name: "a leader whose shard gets a new backup counts itself as restarted", resize: true, seed: resizeSeeds + 0, slow: true, edits: []edit{
		{"../lease/assign.go", "\t\ts.Asked = 0\n", "\t\ts.Asked = 0\n\t\ts.Known = false\n"}}},
	{rule: "R37", name: "the planner keeps waiting for a leaving backup that is gone", resize: true, seed: 6755399441055756, slow: true, edits: []edit{
		{"../views/planner.go", "presence[v.Backup] == Gone\n", "presence[v.Backup] > Gone\n"}}},
	{rule: "R37", name: "a slot is emptied while its node has a role", resize: true, seed: resizeSeeds + 4, slow: true, edits: []edit{
		{"../views/planner.go", "if len(moves) > 0 {", "if len(moves) > 1 || leaving < 0 {"},
		{"../views/membership.go", " && !inUse", " && (inUse || !inUse)"}}},
	{rule: "R38", name: "a learner drops its copy", resize: true, seed: resizeSeeds + 4, edits: []edit{
		{"../lease/view.go", "if learner != p.Self {", "if true {"}}},
	{rule: "R38", name: "a copy is dropped while the shard is out of sync", resize: true, seed: 42784196460019714, slow: true, edits: []edit{
		{"../replica/copy.go", "if r.View.InSync && ", "if "}}},
	{rule: "R39", name: "a learner is named while the shard is out of sync", resize: true, seed: resizeSeeds + 2, slow: true, edits: []edit{
		{"../views/planner.go", "return !v.InSync }); s >= 0 {", "return false }); s >= 0 {"},
		{"../views/topology.go", ":= v.InSync && move.From", ":= move.From"}}},

	{rule: "R42", name: "a leader that is alone names a witness", witness: true, seed: 949133621468332102, slow: true, edits: []edit{
		{"../lease/witness.go", "if !s.View.InSync || !p.Witnesses", "if shard.Witnessed(s.View) || !p.Witnesses"},
		{"../views/entry.go", "old.InSync && w.Named == v.Epoch", "w.Named == v.Epoch"}}},
	{rule: "R42", name: "a suffix is kept after its witness was released", witness: true, seed: witnessSeeds + 24, slow: true, edits: []edit{
		{"../replica/suffix.go", "if keeps(r) && k.Named == r.View.Witness.Named {", "if k.Suffix.Named > 0 {"},
		{"../replica/copy.go", "r.View.Backup == r.Self || keeps(r) {", "r.View.Backup == r.Self || r.Keeping != nil {"}}},
	{rule: "R42", name: "the suffix is dropped in each epoch", witness: true, seed: witnessSeeds + 16, slow: true, edits: []edit{
		{"../replica/suffix.go", "keeps(r) && k.Named == r.View.Witness.Named {", "keeps(r) && k.Named == r.View.Epoch && k.Suffix.Named == 0 {"}}},
	{rule: "R43", name: "the leader stores a write before the witness has", witness: true, seed: witnessSeeds + 16, slow: true, edits: []edit{
		{"../replica/leader.go", "until = min(r.Witness.Stored, r.Leading.Sequenced)", "until = r.Leading.Sequenced"},
		{"../replica/invariants.go", "(!w.Level || submitted > w.Stored)", "!w.Level"}}},
	{rule: "R43", name: "a leader needs no lease from its witness", witness: true, seed: witnessSeeds + 8, edits: []edit{
		{"../replica/serve.go", " || now >= r.Witness.LeaseUntil", ""}}},
	{rule: "R43", name: "a leader with a witness ignores its own promise", witness: true, seed: witnessSeeds + 8, slow: true, edits: []edit{
		{"../replica/view.go", "\tr.FreeFrom = next.FreeFrom\n", "\tif r.FreeFrom = 0; !shard.Witnessed(v) {\n\t\tr.FreeFrom = next.FreeFrom\n\t}\n"}}},
	{rule: "R44", name: "a new leader starts the suffix at its own end", witness: true, seed: witnessSeeds + 14, slow: true, edits: []edit{
		{"../replica/witnessed.go", "max(r.Log.Shared, r.Leading.Takeover-", "max(r.Log.Submitted, r.Leading.Takeover-"}}},
	{rule: "R44", name: "a fetched write counts as being on two disks after its witness was released", test: "TestFetchedWriteGoesToTheNextWitness", unreached: "only one run in thousands hits it", edits: []edit{
		{"../replica/view.go", "r.Log.Shared = 0", "_ = r.Log.Shared"}}},
	{rule: "R44", name: "the suffix is trimmed past the backup's log", witness: true, seed: 12384898975268884, slow: true, edits: []edit{
		{"../replica/witnessed.go", "min(r.Stream.PeerStored, r.Log.Applied)", "r.Log.Applied"}}},
	{rule: "R44", name: "the suffix is trimmed past the leader's log", test: "TestIdleLeaderTrimsWhatBothReplicasHave", unreached: "not hit in a short search: the backup is ahead of the leader only during a readmission, when a write seldom goes to the witness", edits: []edit{
		{"../replica/witnessed.go", "min(r.Stream.PeerStored, r.Log.Applied)", "r.Stream.PeerStored"}}},
	{rule: "R45", name: "a leader serves before its marker is stored", witness: true, seed: 3377699720527912, slow: true, edits: []edit{
		{"../replica/serve.go", "!r.Witness.Level || now", "now"}}},
	{rule: "R45", name: "the witness keeps what the leader lacks", witness: true, seed: 30399297484750888, slow: true, edits: []edit{
		{"../replica/suffix.go", "\tkept := len(s.History)\n", "\tif len(e.Entries) == 0 {\n\t\te = &Event{LSN: s.End, Now: e.Now}\n\t}\n\tkept := len(s.History)\n"}}},
	{rule: "R46", name: "the witness seals before its promise has ended", test: "TestAWitnessSealsOnlyAfterItsPromise", unreached: "few runs hit it", edits: []edit{
		{"../lease/witness.go", "max(p.Timing.Grace, p.Timing.Silent+p.Slack)", "p.Timing.Grace/3"}}},
	{rule: "R46", name: "a sealed witness stores writes", witness: true, seed: 39406496739491848, slow: true, edits: []edit{
		{"../replica/suffix.go", " || k.Sealed || ", " || "}}},
	{rule: "R46", name: "a sealed witness grants leases", witness: true, seed: 43910096366862344, slow: true, edits: []edit{
		{"../lease/ping.go", " && !s.Sealed", ""}}},
	{rule: "R46", name: "a restarted witness stores writes", witness: true, seed: 12384898975268872, edits: []edit{
		{"../replica/suffix.go", " || k.Closed || ", " || "}}},
	{rule: "R46", name: "a restarted witness grants leases", witness: true, seed: 12384898975268872, slow: true, edits: []edit{
		{"../lease/view.go", "s.Resealing = inherited && shard.IsWitness(v, p.Self)", "s.Resealing = false"}}},
	{rule: "R46", name: "a leader whose witness has sealed proposes no new epoch", witness: true, seed: witnessSeeds + 16, slow: true, edits: []edit{
		{"../lease/witness.go", "case e.Notice == shard.WitnessSilent &&", "case false &&"}}},
	{rule: "R47", name: "a takeover is proposed before the suffix is stored", witness: true, seed: 12384898975268872, edits: []edit{
		{"../replica/backup.go", " || r.Log.Applied != r.Log.Submitted || r.Log.Wiping > 0", " || r.Log.Applied != r.Log.Submitted && f.Fit != shard.LogComplete || r.Log.Wiping > 0"}}},
	{rule: "R47", name: "the log and the suffix are compared by LSN only", witness: true, seed: 7881299347898368, slow: true, edits: []edit{
		{"../witness.go", "EpochAt(history, common) != EpochAt(s.History, common)", "common > end"}}},
	{rule: "R47", name: "the marker is ignored", witness: true, seed: 3377699720527872, slow: true, edits: []edit{
		{"../witness.go", "EpochAt(history, end) < s.Marker", "false"}}},
	{rule: "R47", name: "the witness reports live request ids as expired", witness: true, seed: 12384898975268872, slow: true, edits: []edit{
		{"../replica/suffix.go", "\t\tfor _, a := range k.Arrivals {\n", "\t\tages[i] = k.Suffix.End\n\t\tfor _, a := range k.Arrivals {\n"}}},
	{rule: "R48", name: "a backup that is behind is readmitted", witness: true, seed: 120471290032160782, slow: true, edits: []edit{
		{"../replica/repair.go", "caughtUp = caughtUp && r.Stream.PeerStored >= r.Leading.Sequenced", "caughtUp = true"}}},
	{rule: "R48", name: "the leader goes on with the witness after proposing the readmission", witness: true, seed: 57420895248973836, slow: true, edits: []edit{
		{"../replica/serve.go", "r.Witness != nil && r.Repair.AckRequired, ", ""},
		{"../replica/leader.go", "r.Witness.Level && !r.Repair.AckRequired", "r.Witness.Level"}}},
	{rule: "R48", name: "the logs are not compared after the readmission", test: "TestLogsAreComparedAfterAWitness", unreached: "not hit in a short search: the backup must fetch an abandoned write between the proposal and the view", edits: []edit{
		{"../replica/view.go", " && !shard.Witnessed(r.View)\n", "\n"},
		{"../replica/view.go", "shard.Witnessed(r.View) || r.Leading.Uncompared", "false"}}},
	{rule: "R48", name: "the readmission waits for the pending writes", witness: true, seed: 30399297484750872, slow: true, edits: []edit{
		{"../replica/repair.go", "repair.Barrier = r.Log.Submitted", "repair.Barrier = r.Leading.Sequenced"}}},
	{rule: "R49", name: "a view keeps its witness when the backup's store is replaced", witness: true, seed: witnessSeeds + 10, slow: true, edits: []edit{
		{"../views/membership.go", "\t\t\tstate.Views[s] = shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: v.Backup}\n", "\t\t\tif v.Backup != node {\n\t\t\t\tv.Witness = shard.Witness{}\n\t\t\t}\n\t\t\tstate.Views[s] = shard.View{Epoch: v.Epoch + 1, Leader: v.Leader, Backup: v.Backup, Witness: v.Witness}\n"}}},
	{rule: "R49", name: "a view keeps its witness when the witness's store is replaced", witness: true, seed: witnessSeeds + 32, slow: true, edits: []edit{
		{"../views/membership.go", "v.Backup == node || shard.IsWitness(v, node) {", "v.Backup == node {"}}},
	{rule: "R49", name: "a snapshot is sent while the witness is named", test: "TestNoSnapshotIsSentWhileAWitnessIsNamed", unreached: "a repair mostly reads from the witness instead (R58)", edits: []edit{
		{"../replica/repair.go", "> 1 || r.Witness != nil:", "> 1:"},
		{"../replica/repair.go", "case r.Scrub.Dispute != \"\" || r.Witness != nil:", "case r.Scrub.Dispute != \"\":"}}},
	{rule: "R50", name: "a leader goes on alone without waiting for its witness", witness: true, seed: witnessSeeds + 16, slow: true, edits: []edit{
		{"../lease/witness.go", " && waitedOut(p, e.At, e.Now)", ""}}},
	{rule: "R50", name: "a node with one neighbour has no session with a third", test: "TestNodeWithOneNeighbourGetsAThird", unreached: "not hit in a short search: the one neighbour must fail during the few moves in which there is no other", edits: []edit{
		{"../lease/assign.go", "if own.Timing.AloneAfter > 0 {", "if own.Timing.AloneAfter < 0 {"}}},
	{rule: "R80", name: "an event expires by its date alone", test: "TestEventsExpireWhateverTheirDates", unreached: "the simulator trims event logs at random, not by age", edits: []edit{
		{"../age.go", "(inherited && e.Wall < x.Before)", "(inherited || true) && e.Wall < x.Before"}}},
	{rule: "R51", name: "a backup publishes beyond its leader's applied LSN", feed: true, seed: 18295873486192654, slow: true, edits: []edit{
		{"../replica/serve.go", "case w.LSN <= committed && serving:", "case (w.LSN <= committed || w.Reply.Changes != nil && r.View.Leader != r.Self) && serving:"}}},
	{rule: "R51", name: "a leader publishes pending writes", feed: true, seed: feedSeeds + 18, slow: true, edits: []edit{
		{"../replica/read.go", "horizon := r.Log.Submitted\n", "horizon := r.Log.Submitted\n\tif n := len(r.Leading.Pending); n > 0 && r.Leading.Pending[n-1].Entry.Epoch == shard.EpochAt(history, horizon) {\n\t\thorizon = r.Leading.Sequenced\n\t}\n"},
		{"../replica/read.go", "holdBack(r, e, horizon,", "holdBack(r, e, r.Log.Submitted,"}}},
	{rule: "R52", name: "the epoch of a position is not checked", feed: true, seed: 81346268269379584, slow: true, edits: []edit{
		{"../replica/read.go", " || c.From != positionAt(history, c.From.LSN)", ""}}},
	{rule: "R52", name: "expired writes are skipped silently", feed: true, seed: feedSeeds + 10, slow: true, edits: []edit{
		{"../replica/read.go", " || lsn != from+uint64(len(entries))+1", ""}}},
	{rule: "R52", name: "trimmed events are skipped silently", feed: true, seed: feedSeeds + 51, slow: true, edits: []edit{
		{"../replica/repair.go", "return entry.LSN == want &&", "return entry.LSN >= want &&"}}},
	{rule: "R52", name: "a snapshot omits the event log", feed: true, seed: feedSeeds + 244, slow: true, edits: []edit{
		{"../replica/snapshot.go", "Records: e.Snapshot.Records, Entries: e.Entries}", "Records: e.Snapshot.Records}"}}},
	{rule: "R52", name: "a token of another incarnation is accepted", feed: true, seed: 4785074604081152, slow: true, edits: []edit{
		{"../feed/step.go", "e.Incarnation != f.token.Incarnation || ", ""}}},
	{rule: "R53", name: "a row ahead of the position is kept", feed: true, seed: 45317471250415616, slow: true, edits: []edit{
		{"../feed/copy.go", "if user.LSN <= p.Position.LSN {", "if true {"}}},
	{rule: "R53", name: "a copy is complete at its last page", feed: true, seed: 63331869759897616, slow: true, edits: []edit{
		{"../feed/copy.go", "p.Phase, p.After = Settling, \"\"", "p.Phase, p.After = Live, \"\""}}},

	{rule: "R54", name: "an email change leaves the old record", index: true, seed: 9147936743096320, edits: []edit{
		{"../index/maintain.go", "if existed && isIndexed(i, &before) {", "if existed && (!exists || i != shard.EmailIndex) && isIndexed(i, &before) {"}}},
	{rule: "R54", name: "a group's count is replayed twice", index: true, seed: 22658735625207822, edits: []edit{
		{"../recovery.go", "return applied < sequence", "return applied <= sequence"}}},
	{rule: "R54", name: "the old values ignore the pending writes", index: true, seed: indexSeeds + 2, slow: true, edits: []edit{
		{"../replica/write.go", "EmailHash: shard.EmailHash(current.Email), Group: current.Group}", "EmailHash: shard.EmailHash(e.Current.Email), Group: e.Current.Group}"}}},
	{rule: "R55", name: "a backfill overwrites a newer write", index: true, seed: 9147936743096320, edits: []edit{
		{"../index/backfill.go", "range slices.Backward(since) {", "range slices.Backward(since[:0]) {"}}},
	{rule: "R55", name: "an entry without the old values leaves the index valid", index: true, seed: 13651536370466820, slow: true, edits: []edit{
		{"../index/maintain.go", "\t\t\t\ts = Invalidate(s, i)\n", ""}}},
	{rule: "R55", name: "a task is applied after the state has changed", index: true, seed: indexSeeds + 2, slow: true, edits: []edit{
		{"../index/backfill.go", "if t.Serial != s.Serial {", "if t.Serial > s.Serial {"}}},
	{rule: "R55", name: "an index is published before RocksDB has it", index: true, seed: 4644337115725824, slow: true, edits: []edit{
		{"../index/backfill.go", "s.Progress[i] = t.End\n", "s.Progress[i] = t.End\n\t\t\tif t.End == Complete {\n\t\t\t\ts.Ready |= shard.IndexBit(i)\n\t\t\t}\n"}}},
	{rule: "R55", name: "a write to a bucket that is done is skipped", index: true, seed: indexSeeds + 2, slow: true, edits: []edit{
		{"../index/maintain.go", "case int16(bucket) >= s.Progress[i]:", "case s.Progress[i] < Complete:"}}},
	{rule: "R55", name: "a snapshot's users are not indexed", index: true, seed: 27162335252578308, slow: true, edits: []edit{
		{"../index/maintain.go", "if int16(bucket) < p[i] &&", "if int16(bucket) < -p[i] &&"}}},
	{rule: "R55", name: "a stale index is never rebuilt", index: true, seed: 4644337115725828, slow: true, edits: []edit{
		{"../index/backfill.go", "case buckets == Stale, buckets > 0", "case buckets == Stale:\n\t\tcase buckets > 0"}}},
	{rule: "R55", name: "a backup acks its old log after an index task", witness: true, index: true, seed: 751115975352445600, slow: true, edits: []edit{
		{"../replica/disk.go", "if repeated && (!r.Backing.Filling || r.Log.Unstaging > 0) {", "if repeated && e.Now < 0 {"}}},
	{rule: "R9", name: "the backup of a restarted leader waits for a third node", witness: true, seed: witnessSeeds + 12, edits: []edit{
		{"../lease/witness.go", "thirds = p.Others", "thirds = 0"}}},
	{rule: "R57", name: "a copy is wiped before its snapshot arrives", seed: 52, edits: []edit{
		{"../replica/snapshot.go", "r.Learning && !e.Recovery", "!r.Learning"}}},
	{rule: "R57", name: "two shards are staged at once", seed: 288, edits: []edit{
		{"../replica/snapshot.go", "case e.Snapshot.Occupied:", "case false:"}}},
	{rule: "R57", name: "a postponed snapshot is never sent again", seed: 52, edits: []edit{
		{"../replica/repair.go", "if now >= repair.RetryAt {", "if now < 0 {"}}},
	{rule: "R57", name: "a stalled snapshot is postponed for as long as it stalled", seed: 1803074563532220, slow: true, edits: []edit{
		{"../replica/repair.go", "-repair.Stalled)", ")"}}},
	{rule: "R57", name: "the chunks of an abandoned snapshot are acked as those of the next", test: "TestAnAbandonedSnapshotIsNotAcked", unreached: "the next snapshot must begin within one sync of the backup's disk", edits: []edit{
		{"../replica/disk.go", "(!r.Backing.Filling || r.Log.Unstaging > 0)", "!r.Backing.Filling"}}},
	{rule: "R58", name: "a leader gives up the witness when its WAL is too short", witness: true, seed: witnessSeeds + 16, edits: []edit{
		{"../replica/repair.go", "case r.Witness != nil && e.SafeRepair:", "case false:"}}},
	{rule: "R58", name: "the leader's fetch seals the epoch", witness: true, seed: witnessSeeds + 16, edits: []edit{
		{"../replica/suffix.go", "which needs no seal (rule R58)\n", "\n\t\t\tk.Sealed = true\n"}}},
	{rule: "R59", name: "a promoted backup keeps its state", seed: 26, edits: []edit{
		{"../replica/view.go", "r.Backing = Backing{}", "r.Backing = Backing{Ages: r.Backing.Ages}"}}},
	{rule: "R59", name: "an incomplete snapshot becomes the leader's data", seed: 9007199254741018, edits: []edit{
		{"../replica/view.go", "out = abandonSnapshot(r, out)", "_ = out"}}},
	{rule: "R59", name: "a deposed leader keeps its state", seed: 4, edits: []edit{
		{"../replica/view.go", "r.Leading = Leading{}", "r.Leading.Pending, r.Leading.Newest = nil, nil"}}},
	{rule: "R60", name: "time without a majority counts towards --alone-after", witness: true, seed: witnessSeeds + 76, edits: []edit{
		{"../lease/witness.go", "p.LeaderlessAt == 0 && now-max(since, p.QuorumSince) >=", "now-since >="}}},
	{rule: "R60", name: "a leader whose neighbours are both down never continues alone", witness: true, seed: witnessSeeds + 140, edits: []edit{
		{"../lease/witness.go", "excused := p.Disk", "excused := p.Unheard || p.Disk"}}},
	{rule: "R56", name: "a lookup ignores the unapplied entries", index: true, seed: 9147936743096320, slow: true, edits: []edit{
		{"../replica/read.go", "slices.Concat(r.Log.Overlay.Stored, r.Log.Overlay.Storing)", "slices.Concat(r.Log.Overlay.Stored[:0])"}}},
	{rule: "R56", name: "the quick check for an email ignores the unapplied entries", index: true, seed: 40673134134689792, slow: true, edits: []edit{
		{"../replica/read.go", "len(other) == len(email) &&", "len(other) < 0 &&"}}},
	{rule: "R56", name: "a lookup does not wait for an uncommitted write that removes its email", index: true, seed: 31665934879948942, slow: true, edits: []edit{
		{"../replica/read.go", "last <= committed || mayRemove ||", "last <= committed || mayRemove && false ||"}}},
	{rule: "R62", name: "a follower that makes no progress is not told so", test: "TestUnheardFollowerCatchesUp", unreached: "once the nodes have changed, the leader also yields by itself", edits: []edit{
		{"../views/storage.go", "|| stalled)", "|| stalled && node < 0)"}}},
	{rule: "R62", name: "no follower takes over for one that campaigns in vain", test: "TestUnheardFollowerCatchesUp", unreached: "once the nodes have changed, the leader also yields by itself", edits: []edit{
		{"../views/message.go", "c.peers[node].askedAt = now", "_ = now"}}},
	{rule: "R62", name: "a leader does not yield to a learner that makes no progress", seed: 92323792361096190, resize: true, slow: true, edits: []edit{
		{"../views/peers.go", "p.learner.id == id && p.leftFor != id", "p.learner.id == 0 && p.leftFor != id"}}},
	{rule: "R63", name: "the leaving node keeps its vote when the joining one gets its own", seed: 29273397577908230, resize: true, edits: []edit{
		{"../views/votes.go", "confStep(makeVoter, id), confStep(makeLearner, leaver)}", "confStep(makeVoter, id)}"}}},
	{rule: "R64", name: "a lost node votes until it has been drained", seed: 2251799813685479, resize: true, single: true, slow: true, edits: []edit{
		{"../views/votes.go", "&& isGone(c, shard.NodeOf(leaver), now) {", "&& now < 0 {"}}},
	{rule: "R65", name: "only one of several leaving nodes is removed", seed: 2251799813685262, resize: true, edits: []edit{
		{"../views/planner.go", "return isLeaving(state, id) }", "return shard.NodeOf(id) == shard.SlotWith(t.Slots, shard.SlotLeaving) && id != 0 }"}}},
	{rule: "I3", name: "a patch is merged without the pending writes", attributes: true, seed: attributeSeeds + 12, edits: []edit{
		{"../replica/write.go", "baseOf(&e.Change, current.Attributes)", "baseOf(&e.Change, e.Current.Attributes)"}}},
	{rule: "R18", name: "the response to a retry has no attributes", attributes: true, seed: attributeSeeds + 4, edits: []edit{
		{"../replica/window.go", "c.Text = append(c.Text, entry.Attributes...)", "_ = entry.Attributes"}}},
	{rule: "R66", name: "only the leader refuses attributes before their activation", attributes: true, seed: 81082385478713344, edits: []edit{
		{"../replica/write.go", "diverted == nil || diverted.Kind == Relay", "diverted == nil"}}},
	{rule: "R66", name: "a node that has lost its cluster state says that attributes are not active", attributes: true, seed: attributeSeeds + 22, edits: []edit{
		{"../replica/write.go", "diverted == nil || diverted.Kind == Relay", "true"}}},
	{rule: "R66", name: "a new cluster's refusal of attributes is final", test: "TestAttributesAreRefusedUntilTheyAreActive", unreached: "simulated nodes keep no record of the founding", edits: []edit{
		{"../replica/write.go", "e.Cluster.Activating {", "e.Cluster.Founding {"}}},
	{rule: "R66", name: "an old client updates a user that has attributes", attributes: true, seed: attributeSeeds + 28, edits: []edit{
		{"../replica/write.go", "e.Change.Fields&shard.OldClient != 0 &&", "e.Change.Fields == 0 &&"}}},
	{rule: "R67", name: "times are recorded before their activation", attributes: true, seed: 18031990695526400, edits: []edit{
		{"../replica/write.go", " || !e.Attributes && !shard.IsExtended(current) {", " {"}}},
	{rule: "R67", name: "an update invents an unknown creation time", attributes: true, seed: attributeSeeds + 12, edits: []edit{
		{"../replica/write.go", "	case result == shard.Created:\n", "	case current.Created == 0:\n"}}},
	{rule: "R68", name: "a takeover does not compare the version", unique: true, seed: 49548391994097674, edits: []edit{
		{"../replica/unique.go", "shard.Weigh(c.Match, shard.Condition{}, current) != 0", "shard.Weigh(c.Match, shard.Condition{}, current) != 0 && (c.Name == \"\" || current.ID == \"\")"}}},
	{rule: "R68", name: "a rejected reservation does not wait for the pending write that caused it", test: "TestStepOfAJobWaitsForThePendingWriteThatDecidesIt", unreached: "the pending write must then be lost, and the job only goes on to fence its owner", edits: []edit{
		{"../replica/unique.go", "holdBack(r, e, basedOn, shard.Reply{Result: entry", "holdBack(r, e, 0*basedOn, shard.Reply{Result: entry"}}},
	{rule: "R69", name: "a fence does not raise the floor", unique: true, seed: uniqueSeeds + 20, edits: []edit{
		{"../replica/unique.go", "if isAbove(token, r.Leading.Floors[s]) {", "if s < 0 {"}}},
	{rule: "R69", name: "a floor voids only the token that was fenced", unique: true, seed: 9015995347763246, edits: []edit{
		{"../replica/unique.go", "!isAbove(token, r.Leading.Floors[s])", "token.LSN == r.Leading.Floors[s].LSN"}}},
	{rule: "R69", name: "a token is accepted in a later epoch", unique: true, seed: 4512395720392896, edits: []edit{
		{"../replica/unique.go", "token.UpTo < r.View.Epoch", "token.UpTo == 0"}}},
	{rule: "R69", name: "a fence is answered in an earlier epoch", test: "TestLeaderThatIsBehindServesNoStepOfAJob", unreached: "a leader must still serve when a gateway knows its successor", edits: []edit{
		{"../replica/unique.go", "r.View.Epoch < token.UpTo", "r.View.Epoch == 0"}}},
	{rule: "R69", name: "a reservation keeps its owner's last epoch instead of the highest", test: "TestReservationChangesHandsOnlyWithItsVersion", unreached: "a gateway with an outdated view must reserve, and then a leader of that view must answer the fence", edits: []edit{
		{"../replica/unique.go", "max(c.Group, current.Group)", "c.Group"}}},
	{rule: "R69", name: "a fence ignores the pending writes", unique: true, seed: 4512395720392734, edits: []edit{
		{"../replica/unique.go", "&shard.Record{}, &current)", "&shard.Record{}, &[]shard.Record{e.Current, current}[0])"}}},
	{rule: "R69", name: "a fence does not wait for the pending write that it reports", unique: true, seed: uniqueSeeds + 20, edits: []edit{
		{"../replica/unique.go", "holdBack(r, e, basedOn, reply)", "holdBack(r, e, 0*basedOn, reply)"}}},
	{rule: "R69", name: "floors are compared by LSN only", test: "TestNewValueNeedsAValidToken", unreached: "after a loss it only rejects valid tokens until the LSNs have passed the floor", edits: []edit{
		{"../replica/unique.go", "t.Epoch > floor.Epoch || t.Epoch == floor.Epoch && t.LSN > floor.LSN", "t.LSN > floor.LSN"}}},
	{rule: "R70", name: "a token of another revision is accepted", test: "TestNewValueNeedsAValidToken", unreached: "a token must outlast both the loss of its reservation and the next check", edits: []edit{
		{"../replica/unique.go", "e.Change.Revision != e.Cluster.Constraints.Revision", "false"}}},
	{rule: "R70", name: "a leader serves a step of a later revision", test: "TestLeaderThatIsBehindServesNoStepOfAJob", unreached: "a fence must reach a leader that lacks the constraint, and whose own walk does not repair the damage", edits: []edit{
		{"../replica/unique.go", "c.Constraints.Revision < e.Change.Revision", "false"}}},
	{rule: "R70", name: "a leader serves a step of an earlier revision", test: "TestStepOfAnEarlierRevisionMakesItsJobBeginAgain", unreached: "a lookup must span a drop, which one run in hundreds hits", edits: []edit{
		{"../replica/unique.go", "c.Constraints.Revision > e.Change.Revision", "false"}}},
	{rule: "R70", name: "a leader acts on a cluster state that is newer than its view", test: "TestLeaderThatIsBehindServesNoStepOfAJob", unreached: "a replica learns a view soon after its node does", edits: []edit{
		{"../replica/unique.go", "c.Views[r.Shard].Epoch != r.View.Epoch", "false"}}},
	{rule: "R71", name: "a walk does not wait for the writes before its barrier", unique: true, seed: 13519594975133708, edits: []edit{
		{"../replica/unique.go", "last := r.Leading.Sequenced", "last := r.Log.Applied"}}},
	{rule: "R71", name: "a writer that is among the owners does not fence the others", unique: true, seed: 9015995347763256, edits: []edit{
		{"../replica/unique.go", "!slices.Equal(before, after)", "!slices.Contains(before, after[0])"}}},
	{rule: "R71", name: "the confirmation of an earlier check or drop counts", unique: true, seed: 9015995347763250, edits: []edit{
		{"../views/constraints.go", "c.Since != revision", "false"}}},
	{rule: "R71", name: "no check follows the replacement of a store that led alone", unique: true, seed: 9015995347763354, edits: []edit{
		{"../views/membership.go", "!sameStore && lastLedAlone(state.Views, node) >= 0", "!sameStore && node < 0"}}},
	{rule: "R71", name: "no check follows the start of a salvaged store", unique: true, seed: uniqueSeeds + 1082, edits: []edit{
		{"../views/constraints.go", "!slices.Equal(next.Starts, state.Starts)", "false"}}},
	{rule: "R71", name: "no check follows a recovery", unique: true, seed: 45044792366732218, edits: []edit{
		{"../views/restore.go", "state.Constraints = recheck(&state, r.Epoch)", "_ = r.Epoch"}}},
	{rule: "R72", name: "a lookup uses reservations during a check", unique: true, seed: uniqueSeeds + 4, edits: []edit{
		{"../unique/step.go", ".State != shard.Verified", ".State == 0"}}},
	{rule: "R72", name: "a lookup trusts the reservation", unique: true, seed: 4512395720392714, edits: []edit{
		{"../unique/step.go", "Includes(values, wanted.Reservation)", "len(values) >= 0"}}},
	{rule: "R72", name: "a constraint is dropped in one step", unique: true, seed: 1170944699209357360, edits: []edit{
		{"../views/constraints.go", "Field: other.Field, State: shard.Dropping,", "Field: other.Field, State: 0,"}}},
	{rule: "R72", name: "a lookup that finds no holder does not check the revision again", test: "TestLookupFindsNobodyOnlyUnderItsRevision", unreached: "a lookup must span a whole drop, during which its value is never free", edits: []edit{
		{"../unique/step.go", "job.vacant = true\n\t\treturn Next{Kind: ReadReservation, Change: shard.Change{ID: wanted.Reservation}}", "job.vacant = true\n\t\treturn Next{Reply: shard.Reply{Result: shard.Missing}}"}}},
	{rule: "R89", name: "the earlier constraint is dropped when a change of options begins", options: true, seed: 256718922655465472, edits: []edit{
		{"../views/constraints.go", "i < at && c.State == shard.Verified", "i < at && action == createAction"}}},
	{rule: "R90", name: "a move to another group needs no token", options: true, seed: 9020943150088192, edits: []edit{
		{"../unique/value.go", "before.Group != after.Group &&", "false &&"}}},
	{rule: "R90", name: "the Unicode version changes", test: "TestFoldingNeverChanges", unreached: "all nodes have one build", edits: []edit{
		{"../unique/canonical.go", `"15.0.0"`, `"13.0.0"`}}},
	{rule: "R73", name: "a sweep does not compare the version", unique: true, seed: 13519594975133700, edits: []edit{
		{"../replica/unique.go", "shard.Weigh(c.Match, shard.Condition{}, current) != 0", "shard.Weigh(c.Match, shard.Condition{}, current) != 0 && (c.Name != \"\" || current.ID == \"\")"}}},
	{rule: "R68", name: "a writer pauses after a change of the constraints as after a lost race", test: "TestWriterDoesNotPauseWithoutARival", unreached: "few runs hit it", edits: []edit{
		{"../unique/step.go", "job.revision != before.revision", "false"}}},
	{rule: "R68", name: "each step waits for a leader that the gateway cannot reach", test: "TestLaterStepsBypassASilentLeader", unreached: "few runs hit it", edits: []edit{
		{"../../gateway/router/unique.go", "unique.FirstNode(view, w.bypassed)", "view.Leader"}}},
	{rule: "R86", name: "a user overtakes the private keys", test: "TestPrivateKeysTravelAheadOfUsers", unreached: "it has no frames", edits: []edit{
		{"../../node/server/private.go", "slices.Insert(waiting, first,", "slices.Insert(waiting, len(waiting),"}}},
	{rule: "R86", name: "a gateway without a lease reads from an aggregator", test: "TestGatewayWithoutALeaseDistrustsItsAggregator", unreached: "it has no aggregators", edits: []edit{
		{"../../gateway/rest/aggregators.go", "leased && !reply.Disconnected", "!reply.Disconnected"}}},
	{rule: "R87", name: "the command does not wait for an in-sync backup", test: "TestShardIsFencedOnceAllWhoMayServeItKnowTheKeys", unreached: "it has no private attributes", edits: []edit{
		{"../private.go", "knows(v.Backup)", "knows(v.Leader)"}}},
	{rule: "R88", name: "a replace erases private attributes", test: "TestPrivateAttributeIsKeptUnlessTheWriteSaysOtherwise", unreached: "it has no private attributes", edits: []edit{
		{"../replica/private.go", "e.Change.Op == shard.Replace || ", ""}}},
	{rule: "I2", name: "a backup stores entries after a gap", test: "TestBackupRefusesGaps", unreached: "a stream delivers its entries in order", edits: []edit{
		{"../replica/backup.go", "fresh[n].LSN == next {", "fresh[n].LSN >= next {"}}},
	{rule: "I6", name: "any number of writes may be pending", test: "TestPendingWritesAreBounded", unreached: "there are too few simulated clients", edits: []edit{
		{"../replica/write.go", "len(r.Leading.Pending) >= MaxPending, ", ""}}},
	{rule: "R37", name: "a backup that is out of sync is forgotten before its successor is filled", seed: recoverySeeds + 751, recovery: true, edits: []edit{
		{"../views/topology.go", "state.Version >= shard.RecoverySince", "t.Slots[v.Backup].Status != shard.SlotLeaving"}}},
	{rule: "R37", name: "a backup that responds but cannot catch up is never replaced", seed: recoverySeeds + 194, recovery: true, slow: true, edits: []edit{
		{"../views/planner.go", "shard.Witnessed(v) && !gone", "!gone"}}},
	{rule: "R46", name: "a corrupt leader renews its epoch, so that its witness never seals", seed: recoverySeeds + 838, recovery: true, slow: true, edits: []edit{
		{"../lease/witness.go", "InTheWay: !s.Damaged", "InTheWay: true"}}},
	{rule: "R50", name: "a node between dead neighbours pings no third node", seed: recoverySeeds + 854, recovery: true, edits: []edit{
		{"../lease/witness.go", "own.Version >= shard.RecoverySince", "false"}}},
	{rule: "R74", name: "a copy goes although no better one exists", seed: recoverySeeds + 11, recovery: true, edits: []edit{
		{"../fate.go", "s.Better < 2 && !s.InTheWay", "false"}}},
	{rule: "R74", name: "a corrupt copy goes before its leader has shown that it has the data", seed: recoverySeeds + 104, recovery: true, edits: []edit{
		{"../replica/copy.go", "r.Inquiry.Newest.Epoch == r.View.Epoch", "true"}}},
	{rule: "R74", name: "a former copy counts on replicas that are not connected", seed: recoverySeeds + 238, recovery: true, slow: true, edits: []edit{
		{"../replica/copy.go", "linkTo(r, node).Stream != 0", "node >= 0"}}},
	{rule: "R75", name: "a corrupt copy is preferred to an intact one", seed: recoverySeeds + 9, recovery: true, edits: []edit{
		{"../loss.go", "c.Health == CopyIntact && (inPair || c.At.LSN > 0)", "c.Health == CopyIntact && inPair && copies[v.Leader].Health != CopyCorrupt"}}},
	{rule: "R75", name: "a loss is advised while a replica is merely stopped", seed: recoverySeeds + 9, recovery: true, edits: []edit{
		{"../loss.go", "c.Health == CopyUnreachable && (inPair || IsWitness(v, node) || node == learner)", "false"}}},
	{rule: "R75", name: "a copy outside the pair is overlooked", seed: recoverySeeds + 238, recovery: true, slow: true, edits: []edit{
		{"../loss.go", "c.At.LSN > 0", "false"}}},
	{rule: "R75", name: "a backup is expected to take over without its witness", seed: recoverySeeds + 257, recovery: true, slow: true, edits: []edit{
		{"../loss.go", "copies[v.Witness.Node].Health == CopyIntact", "true"}}},
	{rule: "R75", name: "a loss cannot be accepted for a copy outside the pair", seed: recoverySeeds + 238, recovery: true, slow: true, edits: []edit{
		{"../views/loss.go", "state.Topology.Revision == 0", "true"}}},
	{rule: "R76", name: "an operation that waits for a dead node cannot be extended", seed: recoverySeeds + 13, recovery: true, edits: []edit{
		{"../plan.go", "version >= RecoverySince", "false"}}},
	{rule: "R76", name: "a full node without replicas cannot be drained", seed: recoverySeeds + 7307, recovery: true, slow: true, edits: []edit{
		{"../plan.go", "lags || joins", "lags || joins && false"}}},
	{rule: "R74", name: "a node leaves although a leader died before the cutover", seed: recoverySeeds + 7145, recovery: true, slow: true, edits: []edit{
		{"../views/planner.go", "hasWholeLog(&c, v.Leader)", "v.Epoch > 0"}}},
	{rule: "R76", name: "a cancellation removes only one of the joining nodes", seed: 215609832160363870, recovery: true, slow: true, edits: []edit{
		{"../operation.go", "!stays && slot.Status == SlotJoining", "!stays && node == SlotWith(t.Slots, SlotJoining)"}}},
	{rule: "R76", name: "a voter is removed although the majority needs it", seed: recoverySeeds + 749, recovery: true, slow: true, edits: []edit{
		{"../views/planner.go", "needsVote(&c, step.Remove, now)", "false"}}},
	{rule: "R91", name: "a new cluster keeps the order of its founders", seed: zoneSeeds, zones: true, edits: []edit{
		{"../views/zones.go", "c.FirstSlots != nil", "false"}}},
	{rule: "R91", name: "only one step reorders the ring", seed: zoneSeeds + 40, zones: true, slow: true, edits: []edit{
		{"../views/planner.go", "!t.Operation.Cancelled && !anyGone", "false && !anyGone"}}},
	{rule: "R91", name: "a ring is not ranked by its cover", seed: zoneSeeds + 2, zones: true, slow: true, edits: []edit{
		{"../zone.go", "2*size < n", "false"}}},
	{rule: "R92", name: "any neighbour is named the witness", seed: zoneSeeds, zones: true, edits: []edit{
		{"../lease/witness.go", "thirds&p.ThirdZone != 0", "false"}}},
	{rule: "R92", name: "a node pings none in a third zone", seed: zoneSeeds, zones: true, slow: true, edits: []edit{
		{"../lease/witness.go", "fit == 0 || fit&neighbours[node] != 0", "true"}}},
	{rule: "R92", name: "a new session replaces the one in a third zone", seed: zoneSeeds + 242, zones: true, slow: true, edits: []edit{
		{"../lease/witness.go", "fit&neighbours[node] != 0", "fit&mask != 0"}}},
	{rule: "R77", name: "a repair waits for a dead witness", seed: recoverySeeds + 15, recovery: true, edits: []edit{
		{"../replica/repair.go", "isWitnessAway(r, e.Now)", "false"}}},
	{rule: "R37", name: "a move waits for a witness that died after it began", seed: recoverySeeds + 2050, recovery: true, slow: true, edits: []edit{
		{"../views/planner.go", "case shard.Witnessed(v) && presence[v.Witness.Node] == Gone &&", "case false &&"}}},
	{rule: "R14", name: "any node chooses the founders", test: "TestDecideBootstrap", unreached: "simulated clusters begin founded", edits: []edit{
		{"../views/bootstrap.go", "case members[0] != self:", "case false:"}}},
	{rule: "R19", name: "a handshake ignores a later roster", test: "TestHandshakesWithRosters", unreached: "TCP is not simulated", edits: []edit{
		{"../greeting.go", "theirs.Roster.Revision > roster.Revision", "false"}}},
	{rule: "stuck", name: "a replica never reports that it is stuck", test: "TestStuckReplicasReportStuck", unreached: "the rule only makes a failure faster", edits: []edit{
		{"../replica/serve.go", "e.Now-r.NotServingSince > shard.StuckFor", "false"}}},
}
