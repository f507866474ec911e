package replica

import "tandem/shard"

// Step is the replication protocol. It applies an event to a replica's state, appends the resulting effects to out, and
// returns the next state. The state that was passed in must not be used again.
//
// The handler of an event mostly just records what happened. The same sequence then runs after every event and does
// whatever has become possible: repair the backup, send it new entries, submit acked entries to the disk, and respond.
func Step(r State, e *Event, out []Effect) (State, []Effect) {
	// The passage of time alone can end a lease or expire request ids.
	reason := NotServing(&r, e.Now)
	r.NotServingSince = shard.Since(r.NotServingSince, reason != "", e.Now)
	r.Log.Window = forgetExpired(r.Log.Window, e.Now, expiredLSN(&r.Backing.Ages))

	r.Cache = cacheUser(&r, e, reason == "")

	kind := e.Kind
	if needsFileRead(&r, e, reason) {
		kind = ReadDue
	}
	if isSnapshotEvent(kind) && !acceptsSnapshot(&r, e) {
		kind = 0
	}

	if e.Sender > 0 && (kind == StreamUp || kind == StreamDown) {
		r.Links = recordLink(r.Links, e)
	}

	// The first switch handles the events of the streams to a learner or a witness. The second handles all other
	// events.
	var added []shard.Entry // the entries that this event adds to the log
	if e.Sender > 0 && kind != LearnerNamed && (!r.Known || e.Sender-1 != shard.PeerIn(r.View, r.Self)) {
		kind = 0
		switch {
		case !shard.IsWitness(r.View, e.Sender-1):
			out = onLearnerEvent(&r, e, out)
		case r.Witness != nil:
			out = onWitnessEvent(&r, e, out)
			if e.Kind == PeerPosition {
				fillWitnessFrame(&r, out)
			}
		default:
			added, out = receiveSuffix(&r, e, out)
		}
	}

	switch kind {
	case WriteAsked:
		r, added, out = onWrite(r, e, reason, out)
	case GetAsked:
		r.Waiting, out = onGet(&r, e, reason, out)
	case CountAsked, PageAsked:
		r.Waiting, out = onCountOrPage(&r, e, reason, lastVisible(&r, e.EmailHash), out)
	case ChangesAsked:
		r.Waiting, out = onChanges(&r, e, reason, out)
	case DiskStored, DiskWiped:
		r, out = onDiskStored(r, e, out)
	case DiskUnstaged:
		r.Log.Unstaging--
	case DiskRefuses:
		r, out = onDiskError(r, e, out)
	case DataDamaged:
		r, out = onCorruption(r, e, out)
	case ViewLearnt:
		if !isNewView(&r, e) {
			break
		}
		first := !r.Known
		r, out = leaveView(r, e, out)
		r, out = applyView(r, e, out)
		r.Witness = witnessOf(&r, e)
		out = adjustSuffix(&r, first, e.Now, out)
		r, out = adjustCopy(r, out)
		r.Log.Window = forgetAfter(r.Log.Window, max(r.Log.Submitted, r.Leading.Next))
	case LearnerNamed:
		r.Learner = onLearnerNamed(&r, e)
	case WitnessExpected:
		out = prepareSuffix(&r, out)
	case WitnessAsked:
		out = extendSuffix(&r, e, out)
	case SuffixStored, SealAsked, SuffixFull, SuffixDropDue, FetchAsked:
		out = onSuffixEvent(&r, e, out)
	case WitnessLeased, LeaseCame, DrainAsked, DrainOff:
		r = onLeaseEvent(r, e)
	case NodeStopping:
		r.Stopping = true
	case StreamUp, StreamDown:
		r = resetStream(r, e)
	case PeerPosition:
		r, out = compareLogs(r, e, out)
	case PeerStored, PeerStoredPiece, PeerStreamError:
		r, out = onBackupResponse(r, e, out)
	case FeedProgress:
		r, out = onRepairSent(r, e, out)
	case FeedDone, FeedFailed:
		r, out = onRepairSent(r, e, out)
		r.Repair.CatchUp = trackCatchUp(&r)
	case PositionAsked:
		onPositionRequest(&r, e)
	case EntriesCame, LeaderTold:
		r, added, out = receiveEntries(r, e, out)
	case SnapshotBegun:
		out = beginSnapshot(&r, e, out)
	case SnapshotCame:
		out = receiveChunk(&r, e, out)
	case SnapshotSummed:
		r.Backing.Sent = e.Digest
	case SnapshotEnded:
		added, out = endSnapshot(&r, e, out)
	case AgesCame:
		r.Backing.Ages = receiveAges(&r, e)
	case ScrubDue:
		r.Scrub, out = beginScrub(&r, e, out)
	case ScrubCame, ShardScanned:
		r.Scrub, out = joinScrub(&r, e, out)
		r.Scrub, out = advanceScrub(&r, e, out)
	case Ticked:
		r, out = onTick(r, out)
	case ReadFailed, ReadDue, ReadsWell:
		r, out = onFileRead(r, e, out)
	}

	// Bring the request-id window, the row cache and the overlay up to date with the log.
	r.Log.Window = remember(r.Log.Window, added, nodesNeeded(&r))
	r.Log.Window = startAging(&r, e.Now)
	r.Cache = writeThrough(r.Cache, &r.Log)
	r.Log.Overlay = exposeStored(r.Log.Overlay, r.Log.Applied)
	r.Log.Overlay = dropWritten(r.Log.Overlay, e.Written, r.Log.Wiping)

	// Replicate. If another event follows immediately (e.More), leave the replication to that event's step, so that
	// several writes go in one batch.
	if r.Known && r.View.Leader == r.Self && !e.More {
		if !r.View.InSync {
			r, out = advanceRepair(r, e.Now, out)
			if r.Repair.LastDue {
				r, out = sendRepairTail(r, e.Now, out)
			}
			r.Repair.CatchUp = throttle(&r, e.Now)
		}

		r.Stream, out = sendEntries(&r, out)
		if r.Witness != nil {
			out = feedWitness(&r, e.Now, out)
		}
		r.Log, out = submit(&r, e.Now, out)

		if r.Learner != nil {
			out = feedLearner(&r, e.Now, out)
			if r.Learner.TailDue {
				out = sendLearnerTail(&r, out)
			}
		}
	}
	r.Log.Shared = noteShared(&r)
	r.Leading.Feeding, out = releaseRepairTurn(&r, out)

	// Send the responses that are ready. First check again whether the replica is serving, because the event may have
	// changed that.
	serving := NotServing(&r, e.Now) == ""
	r.NotServingSince = shard.Since(r.NotServingSince, !serving, e.Now)
	r.Leading.Pending, r.Waiting, out = releaseResponses(&r, e.Now, serving, out)

	r.Leading, r.Stream, out = watchBackup(&r, e.Now, out)
	if r.Learner != nil {
		out = watchLearner(&r, e.Now, out)
	}
	if r.Damage.Reason != "" && r.Known {
		r, out = adjustCopy(r, out)
		r, out = dropCorruptCopy(r, out)
	}

	switch {
	case r.Witness != nil:
		r.Leading, out = watchWitness(&r, e.Now, out)
	case keeps(&r):
		out = serveSuffix(&r, e.Now, out)
	case shard.Witnessed(r.View) && r.View.Backup == r.Self:
		r.Backing.Fetch, out = advanceFetch(&r, e, out)
	}
	if r.Backing.Asked != nil && !keeps(&r) {
		r, out = reportPosition(r, out)
	}
	if r.Backing.Staged {
		out = watchStaging(&r, e.Now, out)
	}

	return r, out
}
