package sim

import "tandem/shard"

// goldenScripts holds the script of each golden trace in testdata/traces. A scene's text is printed above the trace
// lines that the scene produces.
var goldenScripts = map[string][]scene{
	"takeover": {
		{text: `TAKEOVER: the leader of a shard is killed. Its backup takes over and serves.

			Three nodes and one shard: db-0 leads shard 0, db-1 is its backup, and db-2 only votes on views. The
			state machines are the real ones (replica.Step, lease.Step, views.Step). Time is virtual: a frame
			takes 1 ms, a sync 1.3 ms. A client asks, and a gateway tries until it is answered. The
			cluster has just begun: the view is the initial one.

			A line has: the time in ms, the node, the part of the node that the event comes to, the event, and
			after each arrow an effect, which is what the node is to do about it. The parts: "replica 0" is the
			node's replica of shard 0, "lease with db-1" its lease session with that neighbour, "views" its view
			service, which is Raft on three nodes. Times in brackets are times of this trace, too.

			Left out: what says the same as a line before (pings, pongs, leases, tries of a request), and ticks
			and heartbeats of which nothing comes. Where that leaves a gap of 20 ms, a line counts it. R3, I1 and
			so on are the rules and invariants of docs/internals/rules.md. This file is written by: go test ./shard/sim
			-run TestTraces -update`},
		{text: `1. All is well. A write goes to the backup first: the leader hands it to its own disk when the backup
			has stored it, and answers when its own disk has stored it, too (I1). Meanwhile leases are renewed:
			each of the two asks with a ping, and grants with a pong. A lease runs for 100 ms from the sending
			of the ping (R3). It only says for how long requests are worth accepting.`,
			action: func(g *goldenTrace) { g.request(shard.Create, "ada") }, until: []string{"client", "answered"}},
		{text: `2. A get is not answered on a lease. The leader reads, urges a ping, and answers when the backup has
			granted a lease for that ping. Then nobody had replaced it at the time of the read (R4).`,
			action: func(g *goldenTrace) { g.request(0, "ada") }, until: []string{"client", "answered"}},
		{text: `3. db-0 is killed, which led the shard, and Raft, too. A broken connection proves nothing: it may have
			been reset. But db-0's machine refuses a new one, so db-1 proposes itself at once (R120). That is a
			compare-and-set on the epoch: of two proposals only one can win (R6). From now on db-1 grants no lease
			of the shard (R3), so db-0 could reveal nothing even if it were alive.`,
			action: func(g *goldenTrace) { g.kill(0, 9000*ms); g.request(shard.Create, "bob") },
			until:  []string{"db-1", "propose"}},
		{text: `4. For the same reason db-1 stands for leader of Raft at once, and db-2 votes for it. Each stores its
			vote before it tells of it. Meanwhile db-1 answers that it does not lead the shard, and the gateway goes
			on trying.`,
			until: []string{"db-1", "elected"}},
		{text: `5. The view service decides: two of three nodes have stored the proposal, so it is part of the state.`,
			until: []string{"db-1", "replica 0", "view learnt"}},
		{text: `6. db-1 leads alone. It has all that was ever acknowledged (I1), and its disk has all that it was
			handed (R10). It serves at once; alone it needs no confirmation (R4). The gateway's next try is
			sequenced in the new epoch, and answered when this disk has stored it.`,
			until: []string{"client", "answered"}},
		{text: `7. What was acknowledged in the old epoch is still there.`,
			action: func(g *goldenTrace) { g.request(0, "ada") }, until: []string{"client", "answered"}},
	},
	"repair": {
		{text: `REPAIR: a backup was away. It comes back, is compared, is fed from the log, and is in sync again.

			takeover.txt says how to read this. Of the view service only proposals and new states are written
			here. Before this trace begins, ada was created with LSN 1 and is on both disks.`, mute: true,
			action: func(g *goldenTrace) { g.request(shard.Create, "ada") }, until: []string{"client", "answered"}},
		{text: `1. db-1, the backup, is killed. Its machine refuses a new connection, so the leader proposes itself
			alone (R120). Until that is decided, its disk gets nothing that the backup has not stored (I1). A write that
			it has sequenced stays pending all the while (I5).`, brief: true,
			action: func(g *goldenTrace) { g.kill(1, 300*ms); g.request(shard.Create, "bob") },
			until:  []string{"db-0", "replica 0", "view learnt"}},
		{text: `2. db-0 leads alone. So what is pending goes to its disk without the backup; it keeps the epoch in
			which it was sequenced (R11). All tries of the gateway are one request: it is done once (R18), and
			each try that was not refused is answered.`,
			brief: true, until: []string{"client", "answered"}},
		{text: `3. 70 more writes follow, which are left out. The log ends at LSN 72 now.`, mute: true,
			action: func(g *goldenTrace) {
				for range 70 {
					g.request(shard.Update, "ada")
				}
			}, until: []string{"client", "answered", "LSN 72"}},
		{text: `4. db-1 starts again; its pings tell the number of the new start. It acts on no view before its own
			start has gone through Raft: what it remembers may be old (R8). The leader asks where its log ends.
			The answer waits until db-1 has learnt the view of the leader's epoch (R15).`, brief: true,
			until: []string{"db-1", "send position"}},
		{text: `5. db-1's log ends at LSN 1 of epoch 1. The leader's history has that position, too, so db-1 can be
			fed from there; else it would be sent the whole shard (R15). The leader reads its log piece by piece,
			and looks at each entry: LSN and epoch must be those that the history wants (R16). This holds up
			nobody. A piece follows when the one before is stored, until db-1 lacks no more than one piece has, and
			64 writes at most (R17).`, brief: true,
			until: []string{"db-0", "peer stored", "LSN 21"}},
		{text: `6. A backup that was away once is readmitted as soon as it has caught up and grants leases
			(R112). Then comes the barrier, in three steps whose order matters (R7). The first: the
			leader sets the barrier ("ack required"). From now on it treats the backup as in sync: new writes wait for it,
			and a lease is needed. For the view that it is about to propose may be in force before it hears of
			that.`,
			brief: true, until: []string{"db-0", "notify (ack required"}},
		{text: `7. The second step: what was sequenced before the barrier is fed. A write that comes in meanwhile is
			sequenced, and sent behind that.`, brief: true,
			action: func(g *goldenTrace) { g.request(shard.Create, "cat") }, until: []string{"db-0", "notify (caught up"}},
		{text: `8. The third step: the backup has stored all that was sequenced before the barrier, and now the leader
			proposes it in sync. The new write takes the usual way, backup first, whatever becomes of the proposal.`,
			brief: true,
			until: []string{"client", "answered"}},
		{text: `9. In sync again. db-1, too, asks for leases now and is granted them. From now on it may take over.`,
			brief: true, until: []string{"db-1", "replica 0", "lease came"}},
	},
	"handover": {
		{text: `HANDOVER: a leader that is to stop hands its leadership over, says good-bye, and ends.

			takeover.txt says how to read this. Of the view service only proposals and new states are written
			here. Before this trace begins, ada was created with LSN 1 and is on both disks.`, mute: true,
			action: func(g *goldenTrace) { g.request(shard.Create, "ada") }, until: []string{"client", "answered"}},
		{text: `1. db-0 is asked to leave just when a write comes in. Its lease session tells the replica to drain
			(rule "stop").`,
			brief: true,
			action: func(g *goldenTrace) {
				g.line("db-0", "process", "is asked to stop")
				g.w.stopGracefully(g.w.nodes[0], 9000*ms)
				g.request(shard.Create, "bob")
			}, until: []string{"db-0", "drain asked"}},
		{text: `2. A leader that drains takes nothing new: the next write is refused, and will be tried elsewhere.
			What is pending is finished. When nothing is pending any more, both disks have the same log.`, brief: true,
			action: func(g *goldenTrace) { g.request(shard.Create, "cat") }, until: []string{"db-0", "notify (drained"}},
		{text: `3. So the two can change places without a repair: db-0 proposes a view in which db-1 leads and it is
			the backup itself, in sync. From proposing on it grants no lease of the shard (R3), nor asks for
			one. Its pings say that it is leaving, so that no leadership is handed to it.`, brief: true,
			until: []string{"db-1", "replica 0", "view learnt"}},
		{text: `4. db-1 leads, with db-0 in sync, and serves nothing without a lease from it (R4). It takes back the
			request that it had passed on to db-0 (R21). db-0 leads nothing any more. It answers nothing from here
			on, and then says good-bye: a ping with the number of the start after its own. So db-1 need not
			wait for a timeout.`,
			brief: true, until: []string{"db-1", "ping received", "leaving"}},
		{text: `5. db-0 ends, and its connections break. It was Raft's leader, so that another is elected (left out
			here). Its machine refuses a new connection, so db-1 proposes itself alone.`,
			brief: true, until: []string{"db-1", "replica 0", "view learnt"}},
		{text: `6. db-1 leads alone. The write that was refused is done.`, brief: true, until: []string{"client", "answered"}},
	},
}
