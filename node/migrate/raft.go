package migrate

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/internal/unpack"
	"tandem/shard"
	"tandem/shard/views"
)

// Keys of Raft's saved state, the same in both formats.
const (
	snapshotKey = "s"
	entryKey    = "e" // prefix of a log entry's key, followed by the entry's index in 8 bytes
)

const (
	oldStateFormat = 1 // version of the cluster state's encoding in a data directory of format 2
	newStateFormat = 2
	clusterVersion = 3 // protocol version after a migration; the cluster raises it by itself
	proposalFields = 6 // how many numbers encode one proposed view
	viewFields     = 4 // how many numbers encode one view in the cluster state
	startFields    = 2 // how many numbers encode one start of a node's process
)

// readRaft returns Raft's saved state by key. The state fits in memory: snapshots truncate Raft's log to a few hundred
// entries.
func readRaft(db database) (map[string][]byte, error) {
	saved := map[string][]byte{}

	// Ignore range deletions, so that the scan reports every read error. That is safe because Raft's column family
	// never had a range deletion.
	err := scan(db, raftFamily, rawKeys, func(key, value []byte) error {
		saved[string(key)] = bytes.Clone(value)
		return nil
	})

	return saved, err
}

// convertRaft returns the changes that translate Raft's saved state, after checking that a node can start from the
// result. Indexes, terms, votes and changes of membership stay as they are. If the saved state has no Raft snapshot,
// the changes delete all of it.
func convertRaft(saved map[string][]byte, layout shard.Layout, member uint64) ([]change, error) {
	var changes []change
	var converted []views.SavedEntry
	for _, key := range slices.Sorted(maps.Keys(saved)) {
		if saved[snapshotKey] == nil {
			changes = append(changes, remove(raftFamily, key))
			continue
		}

		value := saved[key]
		var err error
		switch {
		case key == snapshotKey:
			value, err = convertSnapshot(value, layout)
		case strings.HasPrefix(key, entryKey):
			value, err = convertEntry(value)
		}
		if err != nil {
			return nil, fmt.Errorf("key %q: %w", key, err)
		}

		changes = append(changes, put(raftFamily, key, value))
		converted = append(converted, views.SavedEntry{Key: key, Value: value})
	}

	process := views.Process{Member: member, Least: clusterVersion, Most: clusterVersion, Rules: views.EntryRules}
	_, err := views.Load(process, layout, views.DefaultTiming, converted, 0)

	return changes, err
}

// convertEntry translates an entry of Raft's log. Format 2 had two kinds of entry. A list of proposed views gets a tag
// that names its kind. A no-op entry, which consists of two numbers, becomes an empty entry.
func convertEntry(value []byte) ([]byte, error) {
	entry := &raftpb.Entry{}
	if err := proto.Unmarshal(value, entry); err != nil {
		return nil, err
	}
	if entry.GetType() != raftpb.EntryNormal {
		return value, nil
	}

	// Format 2 treated any entry that is not a list of proposed views as an empty list, so do the same.
	var numbers []uint64
	_, err := unpack.First(entry.GetData(), &numbers)
	entry.Data = nil
	if err == nil && len(numbers) > 0 && len(numbers)%proposalFields == 0 {
		entry.Data = views.EncodeEntry(views.EntryViews, numbers...)
	}

	return proto.MarshalOptions{Deterministic: true}.Marshal(entry)
}

// convertSnapshot translates Raft's snapshot. Its state is an array of numbers:
//
//	old: format, index,                       three lengths, members,                   replaced members, views
//	new: format, index, version, incarnation, three lengths, members, starts, versions, replaced members, views
func convertSnapshot(value []byte, layout shard.Layout) ([]byte, error) {
	snapshot := &raftpb.Snapshot{}
	if err := proto.Unmarshal(value, snapshot); err != nil {
		return nil, err
	}

	var old []uint64
	if _, err := unpack.First(snapshot.GetData(), &old); err != nil {
		return nil, err
	}

	// The positions of the first numbers in the old state.
	const (
		formatAt  = 0
		indexAt   = 1
		lengthsAt = 2
		membersAt = 5
	)

	replacedCount := len(old) - membersAt - layout.Nodes - viewFields*layout.Shards
	lengths := []uint64{uint64(layout.Nodes), uint64(layout.Shards), uint64(replacedCount)}
	if replacedCount < 0 || old[formatAt] != oldStateFormat || !slices.Equal(old[lengthsAt:membersAt], lengths) {
		return nil, fmt.Errorf("expected a cluster state of format %d with %d nodes and %d shards in the Raft snapshot",
			oldStateFormat, layout.Nodes, layout.Shards)
	}

	members := old[membersAt : membersAt+layout.Nodes]
	replacedAndViews := old[membersAt+layout.Nodes:]
	replaced := replacedAndViews[:replacedCount]
	for _, id := range slices.Concat(members, replaced) {
		if node := shard.NodeOf(id); node < 0 || node >= layout.Nodes {
			return nil, fmt.Errorf("the saved cluster state is corrupt: the Raft snapshot lists the member id %x, which "+
				"belongs to none of the %d nodes", id, layout.Nodes)
		}
	}

	// Derive the cluster's incarnation (its UUID) from the founding members and their first views. Those are the same
	// in every node's snapshot, however old, so all nodes get the same UUID. It must not be a shard.TaggedIncarnation:
	// that kind changes the form of ETags from "epoch-lsn", so the ETags that clients hold would stop matching.
	founders := views.Founders(views.State{Members: members, Replaced: replaced})
	incarnation := shard.Incarnation(founders, firstViews(layout))

	// Format 2 did not record each node's latest process start and protocol version, so leave them zero. Each node
	// announces both when it next starts.
	starts := make([]uint64, startFields*layout.Nodes)
	versions := make([]uint64, layout.Nodes)
	head := []uint64{newStateFormat, old[indexAt], clusterVersion, binary.BigEndian.Uint64(incarnation[:8]),
		binary.BigEndian.Uint64(incarnation[8:])}

	data, err := msgpack.Marshal(slices.Concat(head, lengths, members, starts, versions, replacedAndViews))
	if err != nil {
		return nil, err
	}
	snapshot.Data = data

	return proto.MarshalOptions{Deterministic: true}.Marshal(snapshot)
}

// firstViews returns the views that a cluster of format 2 began with. Among the shards that two nodes shared, the
// leader alternated between the two.
func firstViews(layout shard.Layout) []shard.View {
	first := make([]shard.View, layout.Shards)
	for s := range first {
		turn := s / layout.Nodes % 2
		first[s] = shard.View{
			Epoch:  1,
			Leader: (s + turn) % layout.Nodes,
			Backup: (s + 1 - turn) % layout.Nodes,
			InSync: true,
		}
	}

	return first
}
