package cli

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"hash/crc32"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"tandem/gateway/api"
	"tandem/gateway/client"
)

// exportFlags are the flags of "gateway export".
type exportFlags struct {
	client.Flags
	File   string `arg:"" optional:"" help:"File to write, or - for standard output." default:"-"`
	Format string `help:"ndjson or csv. The default is csv for a .csv file, otherwise ndjson." enum:",ndjson,csv" default:""`
	After  string `help:"Checkpoint to resume at, as printed by an interrupted export."`
}

// errOutput marks a failed write, which may have left a partial line.
var errOutput = errors.New("write the output")

// Help returns the details that kong prints for the command.
func (exportFlags) Help() string {
	return "Writes all users as one JSON object per line, or as CSV. It reads them from a gateway page by page, so " +
		"the result is not a point-in-time snapshot. It writes FILE.part and renames it to FILE when complete. " +
		"Exit code: 0 complete, 2 incomplete (the output shows how to resume)."
}

// Run runs "gateway export".
func (flags exportFlags) Run(std streams) error {
	gateway, err := client.New(flags.Flags, requestTimeout)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	at, err := parseCheckpoint(flags.After)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	var file *os.File
	if flags.File != "-" {
		file, err = openExport(flags.File, at)
		if err != nil {
			return exitError{ExitIncomplete, err}
		}
		defer file.Close()
		std.out = file
	}
	isPart := file != nil && file.Name() != flags.File

	at, err = exportUsers(gateway, isCSV(flags.Format, flags.File), at, std)
	if err == nil && isPart {
		err = publishExport(file)
	}
	if err == nil {
		return nil
	}

	fmt.Fprintln(std.log, "gateway: export incomplete:", err)
	switch {
	case at.cursor == "" && isPart:
		_ = os.Remove(file.Name()) // there is nothing to resume
	case at.cursor != "" && (isPart || !errors.Is(err, errOutput)): // only a part file can drop a partial line
		fmt.Fprintf(std.log, "resume with --after '"+checkpointFormat+"'\n", at.users, at.bytes, at.crc, at.cursor)
	}

	return exitError{code: ExitIncomplete}
}

// exportUsers writes the users after a checkpoint, page by page. It returns the last checkpoint that has a next page.
func exportUsers(gateway client.Client, asCSV bool, at checkpoint, std streams) (checkpoint, error) {
	// A context cannot interrupt a blocked write, so if the output can block, signals keep their default action.
	ctx := context.Background()
	if !mayBlock(std.out) {
		var cancel context.CancelFunc
		ctx, cancel = cancelOnSignal()
		defer cancel()
	}

	start := time.Now()
	resumedAt := at.users
	nextReport := start.Add(progressInterval)

	for retries := 0; ctx.Err() == nil; retries++ {
		page, err := client.ListUsers(gateway, url.Values{"limit": {"1000"}, "after": {at.cursor}})
		if err != nil {
			if retries >= maxRetries || errors.Is(err, client.ErrPermanent) {
				return at, err
			}
			time.Sleep(retryDelay)
			continue
		}
		retries = 0

		text, err := encodeUsers(page.Users, asCSV, at.cursor == "")
		if err == nil {
			_, err = std.out.Write(text)
		}
		if err != nil {
			return at, fmt.Errorf("%w: %w", errOutput, err)
		}

		users := at.users + len(page.Users)
		if page.Next == "" {
			fmt.Fprintf(std.log, "%d exported in %v\n", users, time.Since(start).Round(time.Millisecond))
			return at, nil
		}
		at = checkpoint{users, at.bytes + int64(len(text)), crc32.Update(at.crc, crc32.IEEETable, text), page.Next}

		if now := time.Now(); now.After(nextReport) && users > resumedAt {
			rate := float64(users-resumedAt) / now.Sub(start).Seconds()
			left := time.Duration(float64(max(page.Total-users, 0))/rate) * time.Second
			fmt.Fprintf(std.log, "%d of %d users, %.0f/s, %v left\n", users, page.Total, rate, left)
			nextReport = now.Add(progressInterval)
		}
	}

	return at, errInterrupted
}

// encodeUsers encodes a page as NDJSON or CSV. The first CSV page starts with the header.
func encodeUsers(users []jsontext.Value, asCSV, isFirst bool) ([]byte, error) {
	var out bytes.Buffer
	if !asCSV {
		for _, text := range users {
			out.Write(text)
			out.WriteByte('\n')
		}
		return out.Bytes(), nil
	}

	var rows [][]string
	if isFirst {
		rows = append(rows, []string{"id", "name", "email", "group"})
	}
	for _, text := range users {
		var user api.User
		if err := json.Unmarshal(text, &user); err != nil {
			return nil, err
		}
		rows = append(rows, []string{user.ID, user.Name, user.Email, strconv.FormatInt(user.Group, 10)})
	}
	err := csv.NewWriter(&out).WriteAll(rows)

	return out.Bytes(), err
}
