package offline

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tandem/internal/ndjson"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
)

const exportHelp = "When a node drops a replica or a witness's writes that may have users which the cluster lacks, " +
	"it keeps the files for a while in a directory named dropped-…; see setAside in STATUS. This command writes " +
	"their readable users to a file for \"tandem import\". The node may be running. It also reads a whole store " +
	"that is stopped or set aside.\n\n" +
	"The users may be outdated, or deleted since. Review the file, and import it with " +
	"--on-conflict skip --keep-created."

// Export holds the arguments of "node export".
type Export struct {
	Dir  string `arg:"" help:"A directory named dropped-… or set-aside-… in a node's data directory, or a stopped node's data directory."`
	File string `arg:"" help:"The file to create, with one user per line as JSON."`

	Shards []int `help:"Only these shards (default: all)." placeholder:"N"`
}

// Help returns the text that --help shows below the summary.
func (Export) Help() string { return exportHelp }

// exportedUser is a line of the file.
type exportedUser struct {
	ID         string          `json:"id"`
	Name       string          `json:"name"`
	Email      string          `json:"email"`
	Group      int64           `json:"group"`
	Attributes json.RawMessage `json:"attributes,omitempty"`
	Meta       struct {
		Created time.Time `json:"created,omitzero"`
		Private []string  `json:"private,omitzero"` // the keys, so that an import keeps them private
	} `json:"meta,omitzero"`
}

// Run runs the command and writes its report to out.
func (c Export) Run(out io.Writer) error {
	if c.File == "-" {
		return errors.New("expected the name of a file to create, found -")
	}

	note, noteErr := store.ExportNote(c.Dir) // before the copy is read, in case it changes meanwhile
	source, err := openSource(c.Dir, filepath.Dir(c.File))
	if err != nil {
		return err
	}
	defer store.CloseStopped(source)

	file, err := os.OpenFile(c.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("nothing was exported, because %s exists: choose a new file for each copy", c.File)
	}
	if err != nil {
		return err
	}

	private, isKnown := privateKeys(source)
	if !isKnown {
		fmt.Fprintln(out, "this copy does not record which attributes are private; its own cluster knows, but in any "+
			"other, first mark them with `tandem private add`")
	}

	isWhole := !source.Salvaged
	for _, s := range store.Shards(source.DB) {
		if len(c.Shards) > 0 && !slices.Contains(c.Shards, s) {
			isWhole = false
			continue
		}
		isIntact, shardErr := exportShard(source, s, private, file, out)
		isWhole = isWhole && isIntact
		err = errors.Join(err, shardErr)
	}
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}

	if names, _ := store.ListDir(c.Dir); !store.IsExtract(names) { // only a dropped copy can be forgotten
		return nil
	}
	if !isWhole {
		noteErr = errors.New("a part of the copy is unreadable, or was not selected")
	}
	if noteErr == nil {
		noteErr = store.NoteExport(note, c.File)
	}
	if noteErr != nil {
		fmt.Fprintln(out, "`tandem-node forget` will not count this export, and may need --force:", noteErr)
	}

	return nil
}

// openSource opens a dropped copy, or a whole store that is not in use, without changing it. A dropped copy may be
// what has filled its disk, so it is opened in the directory elsewhere if its own has no room.
func openSource(dir, elsewhere string) (store.Stopped, error) {
	names, err := store.ListDir(dir)
	switch {
	case store.IsExtract(names):
		dropped, err := store.OpenAsideCopy(dir, dir)
		if store.IsDiskError(err) {
			store.CloseStopped(dropped)
			dropped, err = store.OpenAsideCopy(dir, elsewhere)
		}
		if err != nil {
			store.CloseStopped(dropped)
		}
		return dropped, err
	case !store.ContainsStore(names):
		return store.Stopped{}, fmt.Errorf("expected a directory named dropped-… or set-aside-…, or a data directory: %w",
			cmp.Or(err, errors.New(dir+" has no store")))
	}

	if err := store.InUse(dir); err != nil {
		return store.Stopped{}, err
	}

	return store.OpenStopped(dir, store.StoppedOptions{Copy: true, AsNode: true})
}

// privateKeys returns the private attributes in a store's last cluster state. A dropped copy has none.
func privateKeys(source store.Stopped) (keys []string, isKnown bool) {
	if !store.HasRaft(source.DB) {
		return nil, false
	}
	saved, err := store.ReadRaftState(source.DB)
	if err != nil || len(saved) == 0 {
		return nil, false
	}

	process := views.Process{Member: shard.PlaceholderMember(0, 0), Least: wire.Least, Most: wire.Most,
		Rules: views.EntryRules}
	service, err := views.Load(process, views.SavedLayout(saved, source.Identity.Shards), views.DefaultTiming, saved, 0)
	if err != nil {
		return nil, false
	}
	state, _, err := views.LastState(service)

	return append(keys, state.Private.Keys...), err == nil
}

// exportShard appends the readable users of shard s to a file, and reports whether all were readable.
func exportShard(source store.Stopped, s int, private []string, file *os.File, out io.Writer) (
	isIntact bool, err error) {
	db, release, err := openReadable(source, s)
	if err != nil {
		return false, fmt.Errorf("shard %d: %w", s, err)
	}
	defer release()

	left, _, metaErr := store.ReadLeftover(db, s, true) // the users are usable without the metadata
	isIntact = metaErr == nil && left.Unread == 0
	users := map[string]shard.Record{}
	for _, user := range left.Users {
		users[user.ID] = user
	}
	if err := applySuffix(db, s, users, out); err != nil {
		fmt.Fprintln(out, "any later writes that the node stored as a witness are unreadable:", err)
		isIntact = false
	}

	if err := writeUsers(file, users, private); err != nil {
		return false, err
	}
	fmt.Fprintf(out, "wrote %d users of shard %d to %s; the copy's readable counts have %d\n", len(users), s, file.Name(),
		left.Counted)

	return isIntact, nil
}

// applySuffix applies a witness's writes to users, up to the first that is unreadable. It reports deletes, because an
// import cannot repeat them.
func applySuffix(db store.DB, s int, users map[string]shard.Record, out io.Writer) error {
	scan := store.OpenScan(db, s)
	defer store.CloseScan(scan)

	suffix, err := store.ReadSuffix(scan)
	for lsn := suffix.Base; err == nil && lsn < suffix.End; lsn++ {
		var entries []shard.Entry
		// One entry at a time, so that an unreadable one does not hide those before it.
		entries, err = store.ReadSuffixEntries(scan, &suffix, lsn, 1, math.MaxInt)
		for _, entry := range entries {
			switch {
			case shard.IsReservation(entry.ID): // not a user
			case entry.Result == shard.Deleted:
				delete(users, entry.ID)
				fmt.Fprintf(out, "a witnessed write deleted the user %q\n", entry.ID)
			default:
				users[entry.ID] = shard.RecordOf(&entry)
			}
		}
	}

	return err
}

// writeUsers writes users, ordered by id.
func writeUsers(file io.Writer, users map[string]shard.Record, private []string) (err error) {
	buffer := bufio.NewWriter(file)
	lines := json.NewEncoder(ndjson.Writer{To: buffer})
	lines.SetEscapeHTML(false)
	for _, id := range slices.Sorted(maps.Keys(users)) {
		u := users[id]
		line := exportedUser{ID: id, Name: u.Name, Email: u.Email, Group: u.Group, Attributes: []byte(u.Attributes)}
		line.Meta.Private = private
		if u.Created != 0 {
			line.Meta.Created = time.UnixMilli(u.Created).UTC()
		}
		if err = lines.Encode(line); err != nil {
			break
		}
	}

	return errors.Join(err, buffer.Flush())
}
