package cli

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"tandem/gateway/api"
	"tandem/gateway/client"
)

// exportHelp says what the command is.
const exportHelp = "Writes all users to a file: a JSON object a line, or CSV. It asks a gateway, page by page: each shard " +
	"as it is when its page is read. FILE.part takes the place of FILE when it is whole. " +
	"Exit code: 0 all are there, 2 it ended early, and says how it can go on."

// exportFlags are the flags of "gateway export".
type exportFlags struct {
	client.Flags
	File   string `arg:"" optional:"" help:"The file; - for standard output." default:"-"`
	Format string `help:"ndjson or csv; by default what the file's name ends in, else ndjson." enum:",ndjson,csv" default:""`
	After  string `help:"Where to go on: an export that ended early says it."`
}

// encodeUsers returns users as a file has them; CSV begins with the names of its columns.
func encodeUsers(users []jsontext.Value, asCSV, begins bool) ([]byte, error) {
	out, rows := bytes.Buffer{}, [][]string{}
	if asCSV && begins {
		rows = append(rows, []string{"id", "name", "email", "group"})
	}
	for _, text := range users {
		if !asCSV {
			out.Write(text)
			out.WriteByte('\n')
			continue
		}
		user := api.User{}
		if err := json.Unmarshal(text, &user); err != nil {
			return nil, err
		}
		rows = append(rows, []string{user.ID, user.Name, user.Email, strconv.FormatInt(user.Group, 10)})
	}
	err := csv.NewWriter(&out).WriteAll(rows)
	return out.Bytes(), err
}

// Help returns the details that kong prints for the command.
func (exportFlags) Help() string { return exportHelp }

// runExport runs "gateway export" and returns the exit code.
func runExport(told exportFlags, out, log io.Writer) int {
	gateway, err := client.New(told.Flags, requestTimeout)
	at, file := checkpoint{}, (*os.File)(nil)
	if err == nil {
		at, err = parseCheckpoint(told.After)
	}
	if err == nil && told.File != "-" {
		if file, err = openExport(told.File, at); err == nil {
			defer file.Close()
			out = file
		}
	}
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return ExitIncomplete
	}
	isPart := file != nil && file.Name() != told.File
	if at, err = exportUsers(gateway, told, at, out, log); err == nil && isPart {
		err = publishExport(file)
	}
	if err == nil {
		return 0
	}
	fmt.Fprintln(log, "gateway: it ended early:", err)
	if at.cursor == "" && isPart {
		_ = os.Remove(file.Name()) // nothing can go on with it
	} else if at.cursor != "" && (isPart || !errors.Is(err, errOutput)) { // only a part is cut back to its checkpoint
		fmt.Fprintf(log, "go on with --after '"+checkpointFormat+"'\n", at.users, at.bytes, at.crc, at.cursor)
	}
	return ExitIncomplete
}

// errOutput is the class of a write that failed, and may have left a torn line.
var errOutput = errors.New("the users cannot be written")

// exportUsers writes the users after a checkpoint, page by page. It returns the last checkpoint that has a next page.
func exportUsers(gateway client.Client, told exportFlags, at checkpoint, out, log io.Writer) (checkpoint, error) {
	stop, end := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer end()
	context.AfterFunc(stop, end) // a second signal ends it at once
	if mayBlock(out) {           // and so does the first, which could not end a write
		end()
		stop = context.Background()
	}
	began, before, tellAt := time.Now(), at.users, time.Now().Add(importTold)
	for tries := 0; stop.Err() == nil; tries++ {
		page, err := client.ListUsers(gateway, url.Values{"limit": {"1000"}, "after": {at.cursor}})
		if err != nil && (tries >= importTries || errors.Is(err, client.ErrPermanent)) {
			return at, err
		}
		if err != nil {
			time.Sleep(importPause)
			continue
		}
		text, err := encodeUsers(page.Users, isCSV(told.Format, told.File), at.cursor == "")
		if err == nil {
			_, err = out.Write(text)
		}
		if err != nil {
			return at, fmt.Errorf("%w: %w", errOutput, err)
		}
		users := at.users + len(page.Users)
		if page.Next == "" {
			fmt.Fprintf(log, "%d exported in %v\n", users, time.Since(began).Round(time.Millisecond))
			return at, nil
		}
		at, tries = checkpoint{users, at.bytes + int64(len(text)), crc32.Update(at.crc, crc32.IEEETable, text), page.Next}, 0
		if now := time.Now(); now.After(tellAt) && users > before {
			rate := float64(users-before) / now.Sub(began).Seconds()
			left := time.Duration(float64(max(page.Total-users, 0))/rate) * time.Second
			fmt.Fprintf(log, "%d of %d users, %.0f/s, %v left\n", users, page.Total, rate, left)
			tellAt = now.Add(importTold)
		}
	}
	return at, errStopped
}
