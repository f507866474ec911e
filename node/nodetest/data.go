package nodetest

import (
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
)

// Layout is the cluster layout that the tests use.
var Layout = shard.Layout{Nodes: 3, Shards: 24}

// Entries returns log entries that cover every operation and unusual field values.
func Entries() []shard.Entry {
	return []shard.Entry{
		{Request: shard.RequestID{1}, Result: shard.Created, ID: "13AE742", Name: "Ada", Email: "ada@example.org",
			Group: -5, Epoch: 3, LSN: 7, Wall: 1790000000123},
		{Request: shard.RequestID{2}, Result: shard.Updated, ID: "13AE742", Name: "Ada L.", Email: "", Group: 1 << 60,
			Epoch: 3, LSN: 8},
		{Request: shard.RequestID{3}, Result: shard.Created, ID: "0b3c1a52-8a4e-4c5e-9d6f-0123456789ab", Name: "é",
			Email: "x", Epoch: 3, LSN: 9, Attributes: `{"role":"admin"}`, Created: 5, Updated: 1790000000123},
		{Request: shard.RequestID{4}, Result: shard.Deleted, ID: "13AE742", Epoch: 3, LSN: 10, Wall: -1},
	}
}

// Entry returns a log entry that creates a user of about 1 kB, at the given log position.
func Entry(s int, lsn, epoch uint64) shard.Entry {
	return shard.Entry{Request: [16]byte{byte(s), byte(lsn)}, Result: shard.Created, ID: fmt.Sprintf("%d-%d", s, lsn),
		Name: strings.Repeat("n", 1000), Email: "e", Epoch: epoch, LSN: lsn}
}

// Log returns the entries of shard s with the LSNs first to last, in one epoch.
func Log(s int, first, last, epoch uint64) (entries []shard.Entry) {
	for lsn := first; lsn <= last; lsn++ {
		entries = append(entries, Entry(s, lsn, epoch))
	}

	return entries
}

// IDs returns n user IDs that belong to shard s.
func IDs(s, n int) []string { return IDsIn(Layout, s, n) }

// IDsIn is IDs for another layout.
func IDsIn(l shard.Layout, s, n int) []string {
	ids := []string{}
	for i := 0; len(ids) < n; i++ {
		id := fmt.Sprint("user-", i)
		if owner, _ := shard.ShardOf(l, id); owner == s {
			ids = append(ids, id)
		}
	}

	return ids
}

// SortByKey sorts IDs in list order.
func SortByKey(ids []string) []string { return SortByKeyIn(Layout, ids) }

// SortByKeyIn is SortByKey for another layout.
func SortByKeyIn(l shard.Layout, ids []string) []string {
	key := func(id string) string {
		_, bucket := shard.ShardOf(l, id)
		return string(shard.AppendKey(nil, bucket, id))
	}

	return slices.SortedFunc(slices.Values(ids), func(a, b string) int { return strings.Compare(key(a), key(b)) })
}
