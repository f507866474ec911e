package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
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
	"as it is when its page is read. FILE.part takes the place of FILE when it is whole. " +
	"Exit code: 0 all are there, 2 it ended early, and says how it can go on."

// exportFlags are the flags of "gateway export".
type exportFlags struct {
	accessFlags
	File   string `arg:"" optional:"" help:"The file; - for standard output." default:"-"`
	Format string `help:"ndjson or csv; by default what the file's name ends in, else ndjson." enum:",ndjson,csv" default:""`
	After  string `help:"Where to go on: an export that ended early says it."`
}

// exportPage is a page of users as JSON, and the cursor of the next one; "" for none.
type exportPage struct {
	users []jsontext.Value
	next  string
	total int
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
	page.total, _ = strconv.Atoi(answer.Header.Get("X-Total-Count"))
	if link := nextLink.FindStringSubmatch(answer.Header.Get("Link")); link != nil {
		next, err := answer.Request.URL.Parse(link[1])
		if err != nil {
			return page, err
		}
		page.next = next.Query().Get("after")
	}
	return page, nil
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
		user := userFields{}
		if err := json.Unmarshal(text, &user); err != nil {
			return nil, err
		}
		rows = append(rows, []string{user.ID, user.Name, user.Email, strconv.FormatInt(user.Group, 10)})
	}
	err := csv.NewWriter(&out).WriteAll(rows)
	return out.Bytes(), err
}

// runExport is what "gateway export" with these arguments runs. It returns the exit code.
func runExport(args []string, _ io.Reader, out, log io.Writer) int {
	told := exportFlags{}
	parser := kong.Must(&told, kong.Name("gateway export"), kong.Description(exportHelp), kong.DefaultEnvars("TANDEM"))
	_, err := parser.Parse(args)
	parser.FatalIfErrorf(err)
	client, err := newClient(told.accessFlags, readFor)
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
		return exitEndedEarly
	}
	isPart := file != nil && file.Name() != told.File
	if at, err = exportUsers(client, told, at, out, log); err == nil && isPart {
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
	return exitEndedEarly
}

// errOutput is the class of a write that failed, and may have left a torn line.
var errOutput = errors.New("the users cannot be written")

// exportUsers writes the users after a checkpoint, page by page. It returns the last checkpoint that has a next page.
func exportUsers(client *http.Client, told exportFlags, at checkpoint, out, log io.Writer) (checkpoint, error) {
	stop, end := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer end()
	context.AfterFunc(stop, end) // a second signal ends it at once
	if mayBlock(out) {           // and so does the first, which could not end a write
		end()
		stop = context.Background()
	}
	began, before, tellAt := time.Now(), at.users, time.Now().Add(importTold)
	list := strings.TrimSuffix(told.Gateway, "/") + "/api/user?limit=1000&after="
	for tries := 0; stop.Err() == nil; tries++ {
		page, err := readExport(client, list+url.QueryEscape(at.cursor))
		if err != nil && (tries >= importTries || errors.Is(err, errPermanent)) {
			return at, err
		}
		if err != nil {
			time.Sleep(importPause)
			continue
		}
		text, err := encodeUsers(page.users, isCSV(told.Format, told.File), at.cursor == "")
		if err == nil {
			_, err = out.Write(text)
		}
		if err != nil {
			return at, fmt.Errorf("%w: %w", errOutput, err)
		}
		users := at.users + len(page.users)
		if page.next == "" {
			fmt.Fprintf(log, "%d exported in %v\n", users, time.Since(began).Round(time.Millisecond))
			return at, nil
		}
		at, tries = checkpoint{users, at.bytes + int64(len(text)), crc32.Update(at.crc, crc32.IEEETable, text), page.next}, 0
		if now := time.Now(); now.After(tellAt) && users > before {
			rate := float64(users-before) / now.Sub(began).Seconds()
			left := time.Duration(float64(max(page.total-users, 0))/rate) * time.Second
			fmt.Fprintf(log, "%d of %d users, %.0f/s, %v left\n", users, page.total, rate, left)
			tellAt = now.Add(importTold)
		}
	}
	return at, errStopped
}
