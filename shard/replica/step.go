package replica

import "tandem/shard"

// Step is the replication protocol. It applies an event to a replica's state, appends the resulting effects to out, and
// returns the next state. The state that was passed in must not be used again.
//
// The handler of an event mostly just records what happened. The same sequence then runs after every event and does
// whatever has become possible: repair the backup, send it new entries, submit acked entries to the disk, and respond.
//
// Step owns its copy of the state. The functions that it calls change that copy through a pointer, and those that have
// effects append them to out and return it.
func Step(r State, e *Event, out []Effect) (State, []Effect) {
	// The passage of time alone can end a lease or expire request ids.
	reason := NotServing(&r, e.Now)
	r.NotServingSince = shard.Since(r.NotServingSince, reason != "", e.Now)
	forgetExpired(&r.Log.Window, e.Now, expiredLSN(&r.Backing.Ages))

	cacheUser(&r, e, reason == "")

	kind := e.Kind
	if needsFileRead(&r, e, reason) {
		kind = ReadDue
	}
	if isSnapshotEvent(kind) && !acceptsSnapshot(&r, e) {
		kind = 0
	}

	if kind == StreamUp || kind == StreamDown {
		recordLink(&r, e)
	}

	// The first switch handles the events of the streams to a learner or a witness. The second handles all other
	// events.
	if isOfOwnStream(e) && (!r.Known || e.Node != shard.PeerIn(r.View, r.Self)) {
		kind = 0
		switch {
		case !shard.IsWitness(r.View, e.Node):
			out = onLearnerEvent(&r, e, out)
		case r.Witness != nil:
			out = onWitnessEvent(&r, e, out)
		default:
			out = receiveSuffix(&r, e, out)
		}
	}

	replaced := shard.Keep // the fate of the data that a snapshot replaces
	switch kind {
	case WriteAsked:
		switch e.Change.Op {
		case shard.Reserve:
			out = onReserve(&r, e, reason, out)
		case shard.Fence:
			out = onFence(&r, e, reason, out)
		default:
			out = onWrite(&r, e, reason, out)
		}
	case BarrierAsked:
		out = onBarrier(&r, e, reason, out)
	case GetAsked:
		out = onGet(&r, e, reason, out)
	case CountAsked, PageAsked:
		out = onCountOrPage(&r, e, reason, out)
	case ChangesAsked:
		out = onChanges(&r, e, reason, out)
	case DiskStored, DiskWiped:
		out = onDiskStored(&r, e, out)
	case DiskUnstaged:
		r.Log.Unstaging--
	case DiskRefuses:
		out = onDiskError(&r, e, out)
	case DataDamaged:
		out = onCorruption(&r, e, out)
	case ViewLearnt:
		out = onView(&r, e, out)
	case LearnerNamed:
		onLearnerNamed(&r, e)
	case WitnessExpected:
		out = prepareSuffix(&r, out)
	case WitnessAsked:
		out = extendSuffix(&r, e, out)
	case SuffixStored, SealAsked, SuffixFull, SuffixDropDue, FetchAsked:
		out = onSuffixEvent(&r, e, out)
	case WitnessLeased, LeaseCame, DrainAsked, DrainOff:
		onLeaseEvent(&r, e)
	case NodeStopping:
		r.Stopping = true
	case StreamUp, StreamDown:
		resetStream(&r, e)
	case PeerPosition:
		out = compareLogs(&r, e, out)
	case PeerStored, PeerStoredPiece, PeerStreamError:
		out = onBackupResponse(&r, e, out)
	case SnapshotProgress, RepairSent, RepairFailed:
		out = onRepairSent(&r, e, out)
	case PositionAsked:
		onPositionRequest(&r, e)
	case EntriesCame, LeaderTold:
		out = receiveEntries(&r, e, out)
	case SnapshotBegun:
		out = beginSnapshot(&r, e, out)
	case SnapshotCame:
		out = receiveChunk(&r, e, out)
	case SnapshotSummed:
		r.Backing.Sent = e.Digest
	case SnapshotEnded:
		out, replaced = endSnapshot(&r, e, out)
	case SnapshotRead:
		out, replaced = onSnapshotRead(&r, e, out)
	case AgesCame:
		receiveAges(&r, e)
	case ScrubDue:
		out = beginScrub(&r, e, out)
	case ScrubCame, ShardScanned:
		out = joinScrub(&r, e, out)
		out = advanceScrub(&r, e, out)
	case Ticked:
		out = onTick(&r, out)
	case ReadFailed, ReadDue, ReadsWell:
		out = onFileRead(&r, e, out)
	}
	if replaced != shard.Keep {
		out = completeSnapshot(&r, replaced == shard.SetAside, out)
	}

	// Bring the request-id window, the row cache and the overlay up to date with the log.
	startAging(&r, e.Now)
	writeThrough(&r.Cache, &r.Log)
	exposeStored(&r.Log.Overlay, r.Log.Applied)
	dropWritten(&r.Log.Overlay, e.Written, r.Log.Wiping)

	// Replicate. If another event follows immediately (e.More), leave the replication to that event's step, so that
	// several writes go in one batch.
	if r.Known && r.View.Leader == r.Self && !e.More {
		if !r.View.InSync {
			out = advanceRepair(&r, e.Now, out)
			throttle(&r, e.Now)
		}

		out = sendEntries(&r, out)
		if r.Witness != nil {
			out = sendToWitness(&r, e.Now, out)
		}
		out = submit(&r, e.Now, out)

		if r.Learner != nil {
			out = advanceLearner(&r, e.Now, out)
		}
	}
	noteShared(&r)
	out = releaseRepairTurn(&r, out)

	// Send the responses that are ready. First check again whether the replica is serving, because the event may have
	// changed that.
	serving := NotServing(&r, e.Now) == ""
	r.NotServingSince = shard.Since(r.NotServingSince, !serving, e.Now)
	out = releaseResponses(&r, e.Now, serving, out)

	out = watchBackup(&r, e.Now, out)
	if r.Learner != nil {
		out = watchLearner(&r, e.Now, out)
	}
	if e.Kind == StreamUp && r.Known {
		out = adjustCopy(&r, e, out)
	}
	if r.Damage.Reason != "" && r.Known {
		out = adjustCopy(&r, e, out)
		out = dropCorruptCopy(&r, e, out)
	}

	switch {
	case r.Witness != nil:
		out = watchWitness(&r, e.Now, out)
	case keeps(&r):
		out = serveSuffix(&r, e.Now, out)
	case shard.Witnessed(r.View) && r.View.Backup == r.Self:
		out = advanceFetch(&r, e, out)
	}
	if r.Backing.Asked != nil && !keeps(&r) {
		out = reportPosition(&r, out)
	}
	if r.Backing.Staged {
		out = watchStaging(&r, e.Now, out)
	}

	return r, out
}

// isOfOwnStream reports whether an event belongs to a stream that this node has opened, to Event.Node.
func isOfOwnStream(e *Event) bool {
	scrubResponse := e.Kind == ScrubCame && e.Caller == nil
	return scrubResponse || (StreamUp <= e.Kind && e.Kind <= SuffixCame)
}
