package restore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
)

// errNoIdentity is the error of a store whose first start ended before it recorded whose it is.
var errNoIdentity = errors.New("it has no identity")

// opened is a store whose tables have everything that its WAL has.
type opened struct {
	db       store.DB
	identity store.Identity
	layout   shard.Layout
	node     int
	member   uint64
	held     []int // the shards of its node
	log      wal.Recovery
	bad      map[int]string     // by shard: why one of its files cannot be opened; nothing may read such a shard
	marks    map[int]shard.Mark // by shard: what a start would find corrupt
}

// openDatabase opens the database in a directory past unreadable files, and without compactions.
func openDatabase(dir string) (store.DB, error) {
	names, err := store.NamesIn(dir)
	if err != nil {
		return store.DB{}, err
	}
	store.NameManifest(dir, names)

	return store.Open(store.Options{Data: dir, Shards: shard.MaxShards, CacheMB: 64}, true, false, false)
}

// identify reads whose store a database is.
func identify(db store.DB) (opened, error) {
	if err := store.CheckLocal(db); err != nil {
		return opened{}, err
	}

	identity, err := store.ReadIdentity(db)
	if errors.Is(err, store.ErrStore) {
		return opened{}, err
	}
	if err != nil {
		return opened{}, errNoIdentity
	}
	if identity.Format != store.Format {
		return opened{}, fmt.Errorf("%w: it is of format %d, and this program reads format %d", store.ErrFolder,
			identity.Format, store.Format)
	}

	ring := strings.Split(identity.Ring, ",")
	o := opened{db: db, identity: identity, node: slices.Index(ring, identity.Node),
		layout: shard.Layout{Nodes: len(ring), Shards: identity.Shards}}
	for s := range o.layout.Shards {
		if first, second := shard.Pair(o.layout, s); o.node == first || o.node == second {
			o.held = append(o.held, s)
		}
	}

	o.member, err = store.MemberID(o.node, identity)
	return o, err
}

// replay does what a node's start does before it loads its replicas: it brings the tables up to the WAL in dir, and
// collects what is known to be corrupt. It writes only to the database, which may be a linked copy of dir's.
func replay(o opened, dir string) (opened, error) {
	var err error
	if o.log, _, err = store.RecoverLog(o.db, dir, 0, nil); err != nil {
		return o, err
	}

	synced, err := store.ReadSyncNote(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return o, err
	}
	if synced.Sequence <= o.log.Note.Flushed { // the log may have been pruned up to there
		synced.Head = shard.BatchHead{}
	}
	boot := store.ThisBoot()
	verdict := shard.JudgeLog(store.LogPieces(o.log.Pieces), o.held,
		shard.LogKnown{Synced: synced.Head, SameBoot: synced.Boot == boot && boot != 0, Broken: o.log.Damage != ""})

	marks, err := store.ReadMarks(dir)
	if err != nil {
		return o, err
	}
	noted, err := store.GetLocal(o.db, store.MarksKey)
	if err != nil {
		return o, err
	}
	names, err := store.NamesIn(dir)
	if err != nil {
		return o, err
	}
	if noted != nil && !slices.Contains(names, store.MarksName) {
		marks = store.MarkAll("is gone")
	}
	for _, s := range verdict.Missing {
		reason := "the WAL is corrupt: " + cmp.Or(o.log.Damage, "writes that were stored cannot be read")
		marks = store.AddMark(marks, s, shard.Mark{Reason: reason})
	}

	if err := store.Replay(o.db, o.log); err != nil {
		return o, err
	}
	if o.bad, err = store.BadFiles(o.db); err != nil {
		return o, err
	}
	o.marks = store.SettleMarks(marks, o.bad, o.member, store.FamilyIDs(o.db))

	return o, nil
}
