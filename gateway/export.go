package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// exportHelp says what the command is.
const exportHelp = "Writes all users to a file: a JSON object a line, or CSV. It asks a gateway, page by page: each shard " +
	"as it is when its page is read. Exit code: 0 all are there, 2 it ended early, and says how it can go on."

// exportFlags are the flags of "gateway export".
type exportFlags struct {
	accessFlags
	File   string `arg:"" optional:"" help:"The file; - for standard output." default:"-"`
	Format string `help:"ndjson or csv; by default what the file's name ends in, else ndjson." enum:",ndjson,csv" default:""`
	After  string `help:"Go on after the users that an export which ended early has written."`
}

// exportPage is a page of users as JSON, and the URL of the next one; "" for none.
type exportPage struct {
	users []jsontext.Value
	next  string
	total string
}

// userFields are those of a user, as JSON has them.
type userFields struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
	Group int64  `json:"group"`
}

// nextLink finds the next page in a Link header.
var nextLink = regexp.MustCompile(`<([^>]*)>; rel="next"`)

// readExport asks for a page.
func readExport(client *http.Client, at string) (page exportPage, err error) {
	answer, err := client.Get(at)
	if err != nil {
		return page, err
	}
	defer answer.Body.Close()
	if err = json.UnmarshalRead(answer.Body, &page.users); err != nil {
		return page, err
	}
	page.total = answer.Header.Get("X-Total-Count")
	if link := nextLink.FindStringSubmatch(answer.Header.Get("Link")); link != nil {
		next, err := answer.Request.URL.Parse(link[1])
		if err != nil {
			return page, err
		}
		page.next = next.String()
	}
	return page, nil
}

// writeUsers writes users to a file in its format.
func writeUsers(out *bufio.Writer, rows *csv.Writer, users []jsontext.Value) error {
	for _, text := range users {
		if rows == nil {
			_, _ = out.Write(text) // a writer with a buffer keeps its first error
			_ = out.WriteByte('\n')
			continue
		}
		user := userFields{}
		if err := json.Unmarshal(text, &user); err != nil {
			return err
		}
		_ = rows.Write([]string{user.ID, user.Name, user.Email, strconv.FormatInt(user.Group, 10)})
	}
	if rows != nil {
		rows.Flush()
	}
	return out.Flush()
}

// runExport is what "gateway export" with these arguments runs. It returns the exit code.
func runExport(args []string, _ io.Reader, out, log io.Writer) int {
	told := exportFlags{}
	parser := kong.Must(&told, kong.Name("gateway export"), kong.Description(exportHelp), kong.DefaultEnvars("TANDEM"))
	_, err := parser.Parse(args)
	parser.FatalIfErrorf(err)
	client, err := newClient(told.accessFlags, readFor)
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return exitEndedEarly
	}
	file := (*os.File)(nil)
	if told.File != "-" {
		if file, err = openExport(told); err != nil {
			fmt.Fprintln(log, "gateway:", err)
			return exitEndedEarly
		}
		defer file.Close()
		out = file
	}
	buffer, rows := bufio.NewWriter(out), (*csv.Writer)(nil)
	if told.Format == "csv" || told.Format == "" && strings.HasSuffix(told.File, ".csv") {
		if rows = csv.NewWriter(buffer); told.After == "" {
			_ = rows.Write([]string{"id", "name", "email", "group"})
		}
	}
	code := exportUsers(client, told, buffer, rows, log)
	if file == nil || file.Name() == told.File {
		return code
	}
	if code != 0 {
		fmt.Fprintf(log, "the users so far are in %s; %s is not changed\n", file.Name(), told.File)
		return code
	}
	if err = file.Sync(); err == nil {
		err = os.Rename(file.Name(), strings.TrimSuffix(file.Name(), partSuffix))
	}
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return exitEndedEarly
	}
	return 0
}

// partSuffix ends the name of an export until it is whole: one that fails must not cost the one before.
const partSuffix = ".part"

// openExport opens what an export writes to: a file beside the one that is named, with no more permissions than that
// has. A pipe or a device is written to itself.
func openExport(told exportFlags) (*os.File, error) {
	path, mode := told.File, os.FileMode(0o644)
	if info, err := os.Stat(path); err == nil {
		if mode = info.Mode(); !mode.IsRegular() {
			return os.OpenFile(path, os.O_WRONLY, 0)
		}
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return nil, err
		}
	}
	if told.After != "" {
		return os.OpenFile(path+partSuffix, os.O_WRONLY|os.O_APPEND, 0)
	}
	_ = os.Remove(path + partSuffix) // where it stays, opening it fails
	return os.OpenFile(path+partSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
}

// exportUsers walks through all users and writes them, page by page, and returns the exit code.
func exportUsers(client *http.Client, told exportFlags, out *bufio.Writer, rows *csv.Writer, log io.Writer) int {
	stop, end := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer end()
	began, users := time.Now(), 0
	at := strings.TrimSuffix(told.Gateway, "/") + "/api/user?limit=1000&after=" + url.QueryEscape(told.After)
	after, tellAt, failed := told.After, began.Add(importTold), error(nil)
	for tries := 0; at != "" && failed == nil; tries++ {
		page, err := readExport(client, at)
		switch {
		case stop.Err() != nil:
			failed = errStopped
		case err != nil && (tries >= importTries || errors.Is(err, errPermanent)):
			failed = err
		case err != nil:
			time.Sleep(importPause)
		default:
			if err = writeUsers(out, rows, page.users); err != nil {
				fmt.Fprintf(log, "gateway: the file cannot be written: %v; what it has is not whole\n", err)
				return exitEndedEarly
			}
			at, tries, users = page.next, 0, users+len(page.users)
			if next, err := url.Parse(at); err == nil && at != "" {
				after = next.Query().Get("after")
			}
		}
		if now := time.Now(); now.After(tellAt) {
			tellAt = now.Add(importTold)
			fmt.Fprintf(log, "%d of %s users, %.0f/s\n", users, cmp.Or(page.total, "all"),
				float64(users)/now.Sub(began).Seconds())
		}
	}
	fmt.Fprintf(log, "%d users in %v\n", users, time.Since(began).Round(time.Millisecond))
	if failed != nil {
		fmt.Fprintf(log, "gateway: it ended early: %v; go on with --after '%s'\n", failed, after)
		return exitEndedEarly
	}
	return 0
}
