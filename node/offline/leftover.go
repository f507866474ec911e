package offline

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/node/internal/durable"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

const (
	bucketsPerShard = len(store.Buckets{})
	recordsPerBatch = 1000 // how many records writeReplica writes at once
)

// acceptShards replaces the replica of each shard with its readable part, and prints a table of the results. A dry run
// changes nothing.
func acceptShards(d dataDir, shards []int, dryRun bool, out io.Writer) error {
	fmt.Fprintln(out, compareFirst)
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "shard\tusers\tlast write\tunreadable buckets\tcorruption")

	var warnings strings.Builder
	finish := func(err error) error { // prints the table; also called after an error, to show the finished shards
		err = errors.Join(err, table.Flush())
		fmt.Fprint(out, warnings.String())
		return err
	}

	for _, s := range shards {
		path := store.LeftoverPath(d.path, s)
		reason := d.marks[s].Reason
		source := d.db
		if d.unreadable[s] != "" {
			source = d.salvaged
		}

		left, err := readLeftover(d, source, s, path)
		if err != nil {
			return finish(err)
		}

		if d.unreadable[s] != "" && left.Counted == 0 { // the counts were in the lost file, so any bucket may lack users
			left.Unread = bucketsPerShard
		}
		fmt.Fprintln(&warnings, describeLoss(s, left))

		if !dryRun {
			end := salvagedEnd(d, left)
			if !left.Kept { // otherwise an interrupted run has already dealt with the old files
				fmt.Fprintln(&warnings, setFilesAside(d.db, s, end))
			}
			if err = replaceReplica(d, s, left, end, path, out); err != nil {
				return finish(err)
			}
		}

		fmt.Fprintf(table, "%d\t%d\tepoch %d, LSN %d\t%d of %d\t%s\n", s, len(left.Users), left.Epoch, left.Last,
			left.Unread, bucketsPerShard, reason)
		if left.Beyond > 0 {
			fmt.Fprintf(&warnings, "the users of shard %d exceed its stored counts by %d: some deleted users have "+
				"reappeared\n", s, left.Beyond)
		}
	}
	if err := finish(nil); err != nil {
		return err
	}

	if dryRun {
		fmt.Fprintln(out, "dry run: nothing was changed. The unreadable part of these shards would be lost permanently")
	} else {
		fmt.Fprintln(out, "the loss is accepted: these shards now contain only the users that could be read")
	}
	return nil
}

// salvagedEnd returns where the log of the replica that is made of left ends.
func salvagedEnd(d dataDir, left store.Leftover) shard.Position {
	return shard.AcceptedPosition(shard.Position{Epoch: left.Epoch, LSN: left.Last}, store.NodeNumber(d.identity))
}

// setFilesAside tries to keep the files of the corrupt replica of shard s, and says what became of them. A failure does
// not stop the command.
//
// The salvaged replica, whose log ends at end, has all that can be read of them. So it is a better copy, and they have
// no lost writes as long as the shard's log has that position.
func setFilesAside(db store.DB, s int, end shard.Position) string {
	corrupt := shard.Stake{Better: 1, InTheWay: true, Unmatched: true, NoRoom: space.Room(store.DiskSpace(db)) < 0}
	if shard.FateOf(corrupt) == shard.Erase {
		return fmt.Sprintf("the old files of shard %d cannot be set aside: the disk is short of room", s)
	}

	aside, err := store.SetCopyAside(db, s, replica.Uncertain, end)
	if err != nil {
		return fmt.Sprintf("the old files of shard %d cannot be set aside: %v", s, err)
	}

	return fmt.Sprintf("the old files of shard %d are set aside in %s; STATUS shows for how long", s, aside)
}

// replaceReplica replaces the replica of shard s with left. The order makes it safe to interrupt: left is durable at
// path before the replica is emptied, and the shard stays marked as corrupt until the new replica is durable.
func replaceReplica(d dataDir, s int, left store.Leftover, end shard.Position, path string, out io.Writer) error {
	if err := saveLeftover(d, s, left, path, out); err != nil {
		return err
	}
	if err := emptyReplica(d.db, s); err != nil {
		return err
	}
	if err := writeReplica(d, s, left, end); err != nil {
		return err
	}

	return unmark(d, s, path)
}

// describeLoss compares a shard's readable users with its stored counts. That gives only a lower bound, because the
// latest counts may be unreadable too.
func describeLoss(s int, left store.Leftover) string {
	if left.Counted == 0 {
		return fmt.Sprintf("shard %d has no readable count of its users, so any number of them may be lost", s)
	}

	found := left.Found - left.Beyond // users that have reappeared do not make up for lost ones
	lost := left.Counted - min(left.Counted, found)

	return fmt.Sprintf("the readable counts of shard %d have %d users, of which at least %d are lost; so is any number "+
		"of writes in its unreadable part, which may have had later counts", s, left.Counted, lost)
}

// readLeftover returns the data of shard s that is still readable in source.
//
// If an earlier run was interrupted while replacing the replica, readLeftover instead returns the data that the earlier
// run saved at path. The shard's corruption mark records such an interruption. If the marks were lost, the interruption
// shows as a replica without an epoch history. Without either sign, a file at path is from an earlier corruption, and
// is ignored.
func readLeftover(d dataDir, source store.DB, s int, path string) (store.Leftover, error) {
	_, err := os.Stat(path)
	saved := !errors.Is(err, fs.ErrNotExist)

	switch {
	case d.marks[s].Accepting:
		// The replica may be half written, so only the file counts.
	case !store.HasShard(d.db, s):
		if !saved {
			return store.Leftover{}, nil
		}
	case !store.HasShard(source, s): // none of the shard's files is readable
		return store.Leftover{Unread: bucketsPerShard}, nil
	default:
		left, hasHistory, metaErr := store.ReadLeftover(source, s, true)
		interrupted := saved && metaErr == nil && !hasHistory
		if !interrupted {
			return left, nil
		}
	}

	left, err := store.LoadLeftover(path)
	if err != nil {
		return left, fmt.Errorf("%w: cannot read the data of shard %d that an interrupted run saved: %w",
			store.ErrDataDir, s, err)
	}
	return left, nil
}

// saveLeftover durably writes the readable data, left, to path, and notes in the shard's corruption mark that the
// replica is being replaced. If the command is then interrupted, the node does not serve the shard, and the next run
// continues from the file.
func saveLeftover(d dataDir, s int, left store.Leftover, path string, out io.Writer) error {
	mark := d.marks[s]
	if mark.Accepting {
		return nil
	}

	if !left.Kept { // left did not come from path, so a file there is from an earlier corruption; keep it
		aside := path + "." + time.Now().UTC().Format("20060102T150405.000Z")
		if err := os.Rename(path, aside); err == nil {
			fmt.Fprintln(out, "a file from an earlier corruption was renamed to", aside)
		}
	}

	if err := store.WriteSealed(path, left); err != nil {
		return err
	}

	mark.Accepting = true
	d.marks[s] = mark
	return store.WriteMarks(d.path, d.marks)
}

// emptyReplica replaces the column family of shard s with an empty one.
func emptyReplica(db store.DB, s int) error {
	if _, err := store.ChangeFamily(db, s, store.UnstageCopy); err != nil {
		return err
	}

	released, err := store.ChangeFamily(db, s, store.RenewCopy)
	if err == nil {
		store.AwaitRelease(released, 0)
	}
	return err
}

// writeReplica fills the empty replica of shard s with the records in left. The replica's new history begins at
// last, an LSN that no other replica has.
func writeReplica(d dataDir, s int, left store.Leftover, last shard.Position) error {
	layout := shard.Layout{Shards: d.identity.Shards}
	family := store.FamilyID(d.db, s)

	var counts store.Buckets
	target := store.Copy{Layout: layout, Shard: s, Family: family, Counts: &counts, Reserved: new(uint64)}
	for records := range slices.Chunk(slices.Concat(left.Reservations, left.Users), recordsPerBatch) {
		part := store.RecordsPart(target, records)
		if err := store.WriteBatch(d.db, store.JoinParts(nil, []store.Part{part})); err != nil {
			return err
		}
	}

	// End as a snapshot does, which writes the counts and the history.
	end := replica.Effect{LSN: last.LSN, History: []shard.Position{last}}
	part := store.SnapshotEndPart(s, family, &end, counts, store.EncodeWindow(end.Entries, 0))
	if err := store.WriteBatch(d.db, store.JoinParts(nil, []store.Part{part})); err != nil {
		return err
	}

	return store.FlushShard(d.db, s)
}

// unmark removes the shard's corruption mark, and then the file that saveLeftover wrote to path.
func unmark(d dataDir, s int, path string) error {
	delete(d.marks, s)
	if err := store.SaveMarks(d.db, d.path, d.marks); err != nil {
		return err
	}
	return errors.Join(os.Remove(path), durable.SyncDir(d.path))
}
