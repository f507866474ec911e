package offline

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"tandem/node/store"
	"tandem/shard"
)

const exportHelp = "When a node drops a replica or a witness's writes that may have users which the cluster lacks, " +
	"it keeps the files for a while in a directory named dropped-…; see setAside in STATUS. This command writes " +
	"their readable users to a file for \"tandem import\". The node may be running.\n\n" +
	"The users may be outdated, or deleted since. Review the file, and import it with --on-conflict skip."

// Export holds the arguments of "node export".
type Export struct {
	Dir  string `arg:"" help:"A directory named dropped-… in a node's data directory."`
	File string `arg:"" help:"The file to create, with one user per line as JSON."`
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
		Created time.Time `json:"created"`
	} `json:"meta,omitzero"`
}

// Run runs the command and writes its report to out.
func (c Export) Run(out io.Writer) error {
	if c.File == "-" {
		return errors.New("expected the name of a file to create, found -")
	}

	aside, err := store.OpenAsideCopy(c.Dir)
	defer store.CloseStopped(aside)
	if err != nil {
		return err
	}

	s := store.Shards(aside.DB)[0]
	left, _, _ := store.ReadLeftover(aside.DB, s, true) // the users are usable without the metadata
	users := map[string]shard.Record{}
	for _, user := range left.Users {
		users[user.ID] = user
	}
	if err := applySuffix(aside.DB, s, users, out); err != nil {
		fmt.Fprintln(out, "any later writes that the node stored as a witness are unreadable:", err)
	}

	if err := writeUsers(c.File, users); err != nil {
		return err
	}
	fmt.Fprintf(out, "wrote %d users of shard %d to %s; the copy's readable counts have %d\n", len(users), s, c.File,
		left.Counted)

	return nil
}

// applySuffix applies a witness's writes to users, up to the first that is unreadable. It reports deletes, because an
// import cannot repeat them.
func applySuffix(db store.DB, s int, users map[string]shard.Record, out io.Writer) error {
	scan := store.OpenScan(db, s)
	defer store.CloseScan(scan)

	suffix, err := store.ReadSuffix(scan)
	for lsn := suffix.Base; err == nil && lsn < suffix.End; lsn++ {
		var entries []shard.Entry
		entries, err = store.ReadSuffixEntries(scan, &suffix, lsn, 1, math.MaxInt)
		for _, entry := range entries {
			switch {
			case shard.IsReservation(entry.ID):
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

// writeUsers creates a file of users, ordered by id.
func writeUsers(path string, users map[string]shard.Record) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	buffer := bufio.NewWriter(file)
	lines := json.NewEncoder(buffer)
	lines.SetEscapeHTML(false)
	for _, id := range slices.Sorted(maps.Keys(users)) {
		u := users[id]
		line := exportedUser{ID: id, Name: u.Name, Email: u.Email, Group: u.Group, Attributes: []byte(u.Attributes)}
		if u.Created != 0 {
			line.Meta.Created = time.UnixMilli(u.Created).UTC()
		}
		if err = lines.Encode(line); err != nil {
			break
		}
	}

	return errors.Join(err, buffer.Flush(), file.Sync(), file.Close())
}
