package views

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"slices"

	"tandem/shard"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Load builds a process's view service from its store's saved entries, which may be in any order. A store without
// entries is new: it accepts Raft entries and snapshots, but neither votes nor campaigns until it is a member.
//
// It returns ErrSaved or ErrState for corrupt data, and ErrVersion if this binary cannot read a committed entry or is
// too old for the cluster's version.
func Load(mine Process, l shard.Layout, t Timing, saved []SavedEntry, now int64) (Service, error) {
	start := append([]uint64{mine.Member, mine.Start.Number, mine.Start.Nonce, mine.Most}, mine.Former...)
	c := Service{
		Self:          mine.Member,
		Mine:          mine,
		Node:          shard.NodeOf(mine.Member),
		Layout:        l,
		Timing:        t,
		Log:           raft.NewMemoryStorage(),
		Conf:          &raftpb.ConfState{},
		CatchingUp:    true,
		Heard:         make([]Heard, shard.MaxNodes),
		lastContact:   make([]int64, shard.MaxNodes),
		peers:         slices.Repeat([]peer{{silentSince: now, askingSince: now}}, shard.MaxNodes),
		lastLeader:    shard.NoNode,
		ledAt:         now,
		leaderHeardAt: now,
		tickedAt:      now,
		watchedAt:     now,
		starts:        rememberedStarts(mine.Start, mine.Former),
		startNumbers:  start,
		greeted:       make([]bool, shard.MaxNodes),
	}

	snapshot, hardState, entries, err := decodeSaved(saved)
	if err != nil {
		return c, fmt.Errorf("%w: %w", ErrSaved, err)
	}

	c.hardState = hardState
	checkpoint := savedCheckpoint(hardState)
	c.progress = progress{wanted: checkpoint, saving: checkpoint, saved: checkpoint, began: checkpoint}
	c.snapshotIndex = snapshot.GetMetadata().GetIndex()
	c.firstIndex = c.snapshotIndex + 1
	c.lastIndex = c.snapshotIndex
	if len(entries) > 0 {
		c.firstIndex = entries[0].GetIndex()
		c.lastIndex = max(c.snapshotIndex, entries[len(entries)-1].GetIndex())
	}

	if err := checkContiguous(entries, c.snapshotIndex); err != nil {
		return c, fmt.Errorf("%w: %w", ErrSaved, err)
	}

	commit := hardState.GetCommit()
	snapshotMissing := c.snapshotIndex == 0 && (len(entries) > 0 || commit > 0)
	commitInLog := c.snapshotIndex <= commit && commit <= c.lastIndex
	termBehind := hardState.GetTerm() < snapshot.GetMetadata().GetTerm()
	if snapshotMissing || !commitInLog || termBehind {
		return c, fmt.Errorf("%w: the snapshot index %d, the last log index %d and the commit index %d are inconsistent", ErrSaved,
			c.snapshotIndex, c.lastIndex, commit)
	}

	if c.snapshotIndex > 0 {
		c.State, err = readState(snapshot.GetData(), l)
		if err != nil {
			return c, fmt.Errorf("%w: reading the Raft snapshot: %w", ErrSaved, err)
		}
		if err := c.Log.ApplySnapshot(snapshot); err != nil {
			return c, fmt.Errorf("%w: applying the Raft snapshot: %w", ErrSaved, err)
		}
		c.Conf = snapshot.GetMetadata().GetConfState()
	}

	// An incompatible binary must fail here, before it sends any message (rule R22).
	for _, entry := range entries {
		if entry.GetIndex() > commit || !hasPayload(entry) {
			continue
		}
		if _, err := nextState(mine.Rules, c.State, entry.GetData()); err != nil {
			return c, err
		}
	}
	if reason := versionMismatch(c.State.Version, mine); reason != "" {
		return c, fmt.Errorf("%w: %s", ErrVersion, reason)
	}

	_ = c.Log.Append(entries)
	_ = c.Log.SetHardState(hardState)

	c.Raft, err = newRaft(&c)

	return c, err
}

// newRaft creates the Raft core of a service whose log is loaded.
func newRaft(c *Service) (*raft.RawNode, error) {
	return raft.NewRawNode(&raft.Config{
		ID:                        c.Self,
		ElectionTick:              electionTicks,
		HeartbeatTick:             heartbeatTicks,
		Storage:                   c.Log,
		Applied:                   c.snapshotIndex,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             maxMessageBytes,
		MaxUncommittedEntriesSize: maxUncommittedBytes,
		MaxInflightMsgs:           maxInflightMessages,
		CheckQuorum:               true,
		PreVote:                   true,
		StepDownOnRemoval:         true, // a leaving node may be elected while the change that takes its vote is open
		Logger:                    &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
}

// checkContiguous checks that a Raft log's entries follow its snapshot and each other without a gap, and that their
// terms never decrease.
func checkContiguous(entries []*raftpb.Entry, snapshotIndex uint64) error {
	for i, entry := range entries {
		follows := entry.GetIndex() <= snapshotIndex+1
		if i > 0 {
			follows = entry.GetIndex() == entries[i-1].GetIndex()+1 && entry.GetTerm() >= entries[i-1].GetTerm()
		}

		if !follows {
			return fmt.Errorf("the Raft log entry at index %d, term %d, leaves a gap in the log, or has a lower term than the entry before it", entry.GetIndex(), entry.GetTerm())
		}
	}

	return nil
}

// decodeSaved decodes saved entries into the snapshot, the hard state, and the log in order.
func decodeSaved(saved []SavedEntry) (*raftpb.Snapshot, *raftpb.HardState, []*raftpb.Entry, error) {
	snapshot := &raftpb.Snapshot{}
	hardState := &raftpb.HardState{}
	var entries []*raftpb.Entry

	for _, s := range saved {
		var err error

		switch {
		case s.Key == keySnapshot:
			err = proto.Unmarshal(s.Value, snapshot)
		case s.Key == keyHard:
			err = proto.Unmarshal(s.Value, hardState)
		case len(s.Key) == len(keyEntry)+8 && s.Key[:len(keyEntry)] == keyEntry:
			index := binary.BigEndian.Uint64([]byte(s.Key[len(keyEntry):]))
			entry := &raftpb.Entry{}
			err = proto.Unmarshal(s.Value, entry)
			if err == nil && entry.GetIndex() != index {
				err = fmt.Errorf("the Raft log entry with index %d is stored under the key for index %d", entry.GetIndex(), index)
			}
			entries = append(entries, entry)
		default:
			err = fmt.Errorf("the saved Raft state has the unknown key %q", s.Key)
		}

		if err != nil {
			return nil, nil, nil, err
		}
	}

	slices.SortFunc(entries, func(a, b *raftpb.Entry) int { return cmp.Compare(a.GetIndex(), b.GetIndex()) })

	return snapshot, hardState, entries, nil
}
