package shard

import (
	"tandem/internal/capability"
	"tandem/shard/diskhealth"
	"tandem/shard/readiness"
	"tandem/shard/space"
	"tandem/shard/walcheck"
)

// Names from earlier releases that have since been renamed, replaced or moved. Our own code does not use them.

// Deprecated: use DiskError.
const DiskTrouble = DiskError

// Deprecated: use diskhealth.LookEvery.
const PulseEvery = diskhealth.LookEvery

// Deprecated: use ShardOf.
func Place(l Layout, id string) (shard int, bucket byte) {
	return ShardOf(l, id)
}

// Deprecated: use InitialView.
func BirthView(l Layout, s int) View {
	return InitialView(l, s)
}

// Abstains reports whether a node suspends its leases with a neighbour because of its disk, by the rule of an earlier
// release. The argument there means that the neighbour is reachable, and shared means that the neighbour's disk was
// slow too.
//
// Deprecated: a node now suspends its leases only while diskhealth.JudgeWrites finds its disk slow.
func Abstains(disk DiskState, there, shared bool) bool {
	return disk == DiskSlow || disk == DiskDistrusted && there && !shared
}

// FlushDue is space.NeedsFlush for a small store.
//
// Deprecated: use space.NeedsFlush.
func FlushDue(bytes, idle int64) bool { return space.NeedsFlush(bytes, 0, idle) }

// GrantHold returns the hold unchanged, or an empty one if less than a tenth of the disk is free.
//
// Deprecated: a hold now yields to space.Room.
func GrantHold(hold LogHold, free, size uint64) LogHold {
	if free < size/10 {
		return LogHold{}
	}

	return hold
}

// SuffixesToEnd is SuffixesOverLimit, for which a suffix is too old if it began before oldest, in Unix milliseconds.
//
// Deprecated: use SuffixesOverLimit, which trusts no wall clock.
func SuffixesToEnd(suffixes []Suffix, maxBytes, oldest int64) []int {
	overdue := make([]int64, len(suffixes))
	for i, s := range suffixes {
		if s.Wall > 0 && s.Wall < oldest {
			overdue[i] = 1
		}
	}

	return SuffixesOverLimit(suffixes, overdue, maxBytes, 1)
}

// Moved to package diskhealth.

// Deprecated: use diskhealth.State.
type DiskState = diskhealth.State

// Deprecated: use diskhealth.Healthy.
const DiskHealthy = diskhealth.Healthy

// Deprecated: use diskhealth.Distrusted.
const DiskDistrusted = diskhealth.Distrusted

// Deprecated: use diskhealth.Slow.
const DiskSlow = diskhealth.Slow

// Deprecated: use diskhealth.Stalled.
const DiskStalled = diskhealth.Stalled

// Deprecated: use diskhealth.Tracker.
type DiskHealth = diskhealth.Tracker

// Deprecated: use diskhealth.LookEvery.
const DiskLookEvery = diskhealth.LookEvery

// Deprecated: use diskhealth.Judge.
func JudgeDisk(p DiskHealth, began, now int64) DiskHealth {
	return diskhealth.Judge(p, began, now)
}

// Deprecated: use diskhealth.Turn.
type DiskTurn = diskhealth.Turn

// Deprecated: use diskhealth.WatchTurn.
func WatchTurn(turn DiskTurn, queued bool, now int64) DiskTurn {
	return diskhealth.WatchTurn(turn, queued, now)
}

// Deprecated: use diskhealth.BlockingSince.
func BlockingSince(turns []DiskTurn) int64 { return diskhealth.BlockingSince(turns) }

// Deprecated: use diskhealth.JudgeWrites.
func JudgeWrites(p DiskHealth, write, outrunAt, now int64) DiskHealth {
	return diskhealth.JudgeWrites(p, write, outrunAt, now)
}

// Deprecated: use diskhealth.ReadPool.
type ReadPool = diskhealth.ReadPool

// Deprecated: use diskhealth.ReadWithin.
const ReadWithin = diskhealth.ReadWithin

// Deprecated: use diskhealth.AdmitRead.
func AdmitRead(p ReadPool, until, now int64) bool { return diskhealth.AdmitRead(p, until, now) }

// Deprecated: use diskhealth.NoteRead.
func NoteRead(p ReadPool, took int64) ReadPool { return diskhealth.NoteRead(p, took) }

// Moved to package readiness.

// Deprecated: use readiness.NodeCheckNames.
var NodeCheckNames = readiness.NodeCheckNames

// Deprecated: use readiness.NodeStatus.
type NodeStatus = readiness.NodeStatus

// Deprecated: use readiness.Cause.
type Cause = readiness.Cause

// Deprecated: use readiness.CauseDiskError.
const CauseDiskError = readiness.CauseDiskError

// Deprecated: use readiness.CauseReplaced.
const CauseReplaced = readiness.CauseReplaced

// Deprecated: use readiness.CauseNoMember.
const CauseNoMember = readiness.CauseNoMember

// Deprecated: use readiness.CauseOf.
func CauseOf(p NodeStatus) Cause { return readiness.CauseOf(p) }

// Deprecated: use readiness.CompareCopies.
const CompareCopies = readiness.CompareCopies

// Deprecated: use readiness.AfterComparing.
const AfterComparing = readiness.AfterComparing

// Deprecated: use readiness.AskOperator.
const AskOperator = readiness.AskOperator

// Deprecated: use readiness.NoMember.
const NoMember = readiness.NoMember

// Deprecated: use readiness.OnlyCopy.
const OnlyCopy = readiness.OnlyCopy

// Deprecated: use readiness.CannotTakeOver.
const CannotTakeOver = readiness.CannotTakeOver

// Deprecated: use readiness.StartRetried.
const StartRetried = readiness.StartRetried

// Deprecated: use readiness.DamagedCopy.
type DamagedCopy = readiness.DamagedCopy

// Deprecated: use readiness.StrandedBackup.
type StrandedBackup = readiness.StrandedBackup

// Deprecated: use readiness.NodeChecks.
func NodeChecks(p NodeStatus) []Check { return readiness.NodeChecks(p) }

// Deprecated: use readiness.GatewayStatus.
type GatewayStatus = readiness.GatewayStatus

// Deprecated: use readiness.GatewayChecks.
func GatewayChecks(p GatewayStatus, names []string, leaderless int) []Check {
	return readiness.GatewayChecks(p, names, leaderless)
}

// Deprecated: use readiness.GatewayUseful.
func GatewayUseful(p GatewayStatus, checks []Check) bool {
	return readiness.GatewayUseful(p, checks)
}

// Deprecated: use readiness.Serving.
func Serving(p GatewayStatus) []bool { return readiness.Serving(p) }

// Deprecated: use readiness.FailsCheck.
func FailsCheck(lacks, check string) bool { return readiness.FailsCheck(lacks, check) }

// Deprecated: use readiness.Check.
type Check = readiness.Check

// Deprecated: use readiness.Ready.
func Ready(checks []Check) bool { return readiness.Ready(checks) }

// Deprecated: use readiness.AwaitsOperator.
func AwaitsOperator(checks []Check) bool { return readiness.AwaitsOperator(checks) }

// Moved to package space.

// Deprecated: use space.MaxRatio.
const MaxSpaceRatio = space.MaxRatio

// Deprecated: use space.RecentFor.
const RecentFor = space.RecentFor

// Deprecated: use space.Limit.
func SpaceLimit(nodes, shards int, json, writes, written uint64) uint64 {
	return space.Limit(nodes, shards, json, writes, written)
}

// Deprecated: use space.PurgeRunning.
const PurgeRunning = space.PurgeRunning

// Deprecated: use space.PurgeDone.
const PurgeDone = space.PurgeDone

// Deprecated: use space.PurgeFailed.
const PurgeFailed = space.PurgeFailed

// Deprecated: use space.PurgeSchedule.
type PurgeSchedule = space.PurgeSchedule

// Deprecated: use space.PurgeDue.
func PurgeDue(s PurgeSchedule) bool { return space.PurgeDue(s) }

// Deprecated: use space.CheckPurgeID.
func CheckPurgeID(id string) error { return space.CheckPurgeID(id) }

// Deprecated: use space.Forever.
const Forever = space.Forever

// Deprecated: use space.Retention.
type Retention = space.Retention

// Deprecated: use space.LongestRetention.
func LongestRetention(others []Retention) Retention { return space.LongestRetention(others) }

// Deprecated: use space.TrimInterval.
func TrimInterval(r Retention) int64 { return space.TrimInterval(r) }

// Deprecated: use space.ExpiredBefore.
func ExpiredBefore(r Retention, wall int64) int64 { return space.ExpiredBefore(r, wall) }

// Deprecated: use space.EventShare.
func EventShare(r Retention, replicas int) uint64 { return space.EventShare(r, replicas) }

// Deprecated: use space.EventSizes.
type EventSpace = space.EventSizes

// Deprecated: use space.WithoutEvents.
func WithoutEvents(g Garbage, e EventSpace) Garbage { return space.WithoutEvents(g, e) }

// Deprecated: use space.RoomWithEvents.
func RoomWithEvents(g Garbage, e EventSpace) uint64 { return space.RoomWithEvents(g, e) }

// Deprecated: use space.ReclaimEvery.
const ReclaimEvery = space.ReclaimEvery

// Deprecated: use space.SampleUsers.
const SampleUsers = space.SampleUsers

// Deprecated: use space.SampleRun.
const SampleRun = space.SampleRun

// Deprecated: use space.HollowGap.
const HollowGap = space.HollowGap

// Deprecated: use space.Garbage.
type Garbage = space.Garbage

// Deprecated: use space.Overwriting.
type Overwriting = space.Overwriting

// Deprecated: use space.Superseded.
func Superseded(lsn, users uint64) uint64 { return space.Superseded(lsn, users) }

// Deprecated: use space.SettledOverwrites.
func SettledOverwrites(o Overwriting, superseded, bytes uint64, now int64) (Overwriting, uint64) {
	return space.SettledOverwrites(o, superseded, bytes, now)
}

// Deprecated: use space.BucketRange.
type BucketRange = space.BucketRange

// Deprecated: use space.AllBuckets.
func AllBuckets() BucketRange { return space.AllBuckets() }

// Deprecated: use space.Sample.
type Sample = space.Sample

// Deprecated: use space.Reclaiming.
type Reclaiming = space.Reclaiming

// Deprecated: use space.ReclaimAction.
type ReclaimAction = space.ReclaimAction

// Deprecated: use space.KeepGarbage.
const KeepGarbage = space.KeepGarbage

// Deprecated: use space.SampleShard.
const SampleShard = space.SampleShard

// Deprecated: use space.CompactShard.
const CompactShard = space.CompactShard

// Deprecated: use space.NextReclaim.
func NextReclaim(r Reclaiming, g Garbage, shards int, now int64) (Reclaiming, ReclaimAction) {
	return space.NextReclaim(r, g, shards, now)
}

// Deprecated: use space.ReclaimSampled.
func ReclaimSampled(g Garbage, s Sample, shards int) (buckets BucketRange, due bool) {
	return space.ReclaimSampled(g, s, shards)
}

// Deprecated: use space.Unexplained.
func Unexplained(g Garbage, s Sample) uint64 { return space.Unexplained(g, s) }

// Deprecated: use space.ReclaimAtRest.
func ReclaimAtRest(g Garbage, s Sample, l Load, bias uint64) bool {
	return space.ReclaimAtRest(g, s, l, bias)
}

// Deprecated: use space.WithoutSuffix.
func WithoutSuffix(g Garbage, s *Suffix) Garbage {
	return space.WithoutSuffix(g, s.End-s.Base, uint64(s.Bytes))
}

// Deprecated: use space.WithoutReservations.
func WithoutReservations(g Garbage, n, bytes uint64) Garbage {
	return space.WithoutReservations(g, n, bytes)
}

// Deprecated: use space.CompactionRoom.
func CompactionRoom(g Garbage, fileBytes uint64) uint64 {
	return space.CompactionRoom(g, fileBytes)
}

// Deprecated: use space.Room.
func Room(free, total uint64) int64 { return space.Room(free, total) }

// Deprecated: use space.YieldLog.
func YieldLog(segments []LogSegment, flushed uint64, now, bytes int64) (pruned int, freed int64) {
	return space.YieldLog(segments, flushed, now, bytes)
}

// Deprecated: use space.FlushEarly.
func FlushEarly(unflushed int64, free, total uint64) bool {
	return space.FlushEarly(unflushed, free, total)
}

// Deprecated: use space.StagingNeeds.
func StagingNeeds(stored, raw, perSecond uint64) uint64 {
	return space.StagingNeeds(stored, raw, perSecond)
}

// Deprecated: use space.NoRoomToStage.
const NoRoomToStage = space.NoRoomToStage

// Deprecated: use space.LogHold.
type LogHold = space.LogHold

// Deprecated: use space.Unheld.
func Unheld(segments []LogSegment, holds []LogHold, now int64) int {
	return space.Unheld(segments, holds, now)
}

// Deprecated: use space.UsualFlushes.
const UsualFlushes = space.UsualFlushes

// Deprecated: use space.FlushesPerCompaction.
func FlushesPerCompaction(files, flushed, total uint64) int {
	return space.FlushesPerCompaction(files, flushed, total)
}

// Deprecated: use space.MaxFlushes.
const MaxFlushes = space.MaxFlushes

// Deprecated: use space.LoadPeriod.
const LoadPeriod = space.LoadPeriod

// Deprecated: use space.Load.
type Load = space.Load

// Deprecated: use space.FlushesUnderLoad.
func FlushesUnderLoad(l Load, files, flushed, total uint64, room int64) int {
	return space.FlushesUnderLoad(l, files, flushed, total, room)
}

// Deprecated: use space.CompactsAtRest.
func CompactsAtRest(l Load, files, flushed, total uint64, room int64) bool {
	return space.CompactsAtRest(l, files, flushed, total, room)
}

// Deprecated: use space.CatchUpPause.
func CatchUpPause(bytes uint64) int64 { return space.CatchUpPause(bytes) }

// Deprecated: use space.KeepLogFor.
const KeepLogFor = space.KeepLogFor

// Deprecated: use space.FlushBytes.
const FlushBytes = space.FlushBytes

// Deprecated: use space.MaxFlushBytes.
const MaxFlushBytes = space.MaxFlushBytes

// Deprecated: use space.FlushIdle.
const FlushIdle = space.FlushIdle

// Deprecated: use space.MinSegmentBytes.
const MinSegmentBytes = space.MinSegmentBytes

// Deprecated: use space.MaxSegmentBytes.
const MaxSegmentBytes = space.MaxSegmentBytes

// Deprecated: use space.NextSegmentBytes.
func NextSegmentBytes(current, filled, took int64) int64 {
	return space.NextSegmentBytes(current, filled, took)
}

// Deprecated: use space.LeastSegmentBytes.
func LeastSegmentBytes(idle int64) int64 { return space.LeastSegmentBytes(idle) }

// Deprecated: use space.EndsSegmentEarly.
func EndsSegmentEarly(age int64, flushedSince bool) bool {
	return space.EndsSegmentEarly(age, flushedSince)
}

// Deprecated: use space.LogIsOversized.
func LogIsOversized(idle, overhead int64) bool { return space.LogIsOversized(idle, overhead) }

// Deprecated: use space.NeedsFlush.
func NeedsFlush(bytes, stored, idle int64) bool { return space.NeedsFlush(bytes, stored, idle) }

// Deprecated: use space.FlushFreesLog.
func FlushFreesLog(bytes, stored, age int64) bool {
	return space.FlushFreesLog(bytes, stored, age)
}

// Deprecated: use space.LogSegment.
type LogSegment = space.LogSegment

// Deprecated: use space.PruneLog.
func PruneLog(segments []LogSegment, flushed uint64, now int64, inSync bool, keep int64) (pruned int) {
	return space.PruneLog(segments, flushed, now, inSync, keep)
}

// Deprecated: use space.OverdueLog.
func OverdueLog(segments []LogSegment, flushed uint64, now int64) (bytes int64) {
	return space.OverdueLog(segments, flushed, now)
}

// Moved to package walcheck.

// Deprecated: use walcheck.RaftShard.
const RaftShard = walcheck.RaftShard

// Deprecated: use walcheck.CountedShards.
const CountedShards = walcheck.CountedShards

// Deprecated: use walcheck.PartCount.
type PartCount = walcheck.PartCount

// Deprecated: use walcheck.BatchHead.
type BatchHead = walcheck.BatchHead

// Deprecated: use walcheck.PieceKind.
type LogPieceKind = walcheck.PieceKind

// Deprecated: use walcheck.WholeBatch.
const WholeBatch = walcheck.WholeBatch

// Deprecated: use walcheck.PassedBatch.
const PassedBatch = walcheck.PassedBatch

// Deprecated: use walcheck.BegunBatch.
const BegunBatch = walcheck.BegunBatch

// Deprecated: use walcheck.BadPlace.
const BadPlace = walcheck.BadPlace

// Deprecated: use walcheck.CutPlace.
const CutPlace = walcheck.CutPlace

// Deprecated: use walcheck.Piece.
type LogPiece = walcheck.Piece

// Deprecated: use walcheck.Known.
type LogKnown = walcheck.Known

// Deprecated: use walcheck.End.
type LogEnd = walcheck.End

// Deprecated: use walcheck.CleanEnd.
const CleanEnd = walcheck.CleanEnd

// Deprecated: use walcheck.TornEnd.
const TornEnd = walcheck.TornEnd

// Deprecated: use walcheck.DamagedEnd.
const DamagedEnd = walcheck.DamagedEnd

// Deprecated: use walcheck.Verdict.
type LogVerdict = walcheck.Verdict

// Deprecated: use walcheck.Judge.
func JudgeLog(pieces []LogPiece, held []int, known LogKnown) LogVerdict {
	return walcheck.Judge(pieces, held, known)
}

// Deprecated: use walcheck.CountParts.
func CountParts(start, number uint64, parts, held []int, totals []uint64) BatchHead {
	return walcheck.CountParts(start, number, parts, held, totals)
}

// Deprecated: use walcheck.Replays.
func Replays(applied, sequence uint64) bool { return walcheck.Replays(applied, sequence) }

// Replaced by the table in package capability.

// Deprecated: protocol versions are an internal matter.
const ResizesSince = capability.Resizes

// Deprecated: protocol versions are an internal matter.
const WitnessesSince = capability.Witnesses

// Deprecated: protocol versions are an internal matter.
const IndexesSince = capability.Indexes

// Deprecated: protocol versions are an internal matter.
const TaggedSince = capability.TaggedIncarnations

// Deprecated: protocol versions are an internal matter.
const SafeRepairSince = capability.StagedSnapshots

// Deprecated: protocol versions are an internal matter.
const AttributesSince = capability.Attributes

// Deprecated: protocol versions are an internal matter.
const UniqueSince = capability.Unique

// Deprecated: protocol versions are an internal matter.
const OptionsSince = capability.ConstraintOptions

// Deprecated: protocol versions are an internal matter.
const PrivateSince = capability.PrivateAttributes

// Deprecated: protocol versions are an internal matter.
const ZonesSince = capability.Zones

// Deprecated: protocol versions are an internal matter.
const RecoverySince = capability.OnlineLoss

// Deprecated: protocol versions are an internal matter.
const HealingSince = capability.Healing

// Deprecated: protocol versions are an internal matter.
const OverlapSince = capability.OverlappingWrites

// Deprecated: protocol versions are an internal matter.
const ElementsSince = capability.UniqueElements

// Deprecated: protocol versions are an internal matter.
const FieldIndexesSince = capability.FieldIndexes
