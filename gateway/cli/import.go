package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"tandem/gateway/api"
	"tandem/gateway/client"
)

// importHelp says what the command is.
const importHelp = "Creates users from a file: a JSON object a line, or CSV whose first line names id, name, email and " +
	"group. It asks a gateway. Exit code: 0 all are there, 1 some lines were rejected, 2 it ended early, and says from " +
	"which line it can go on."

// importFlags are the flags of "gateway import".
type importFlags struct {
	client.Flags
	File       string `arg:"" help:"The file; - for standard input."`
	Format     string `help:"ndjson or csv; by default what the file's name ends in, else ndjson." enum:",ndjson,csv" default:""`
	OnConflict string `help:"What becomes of a line whose user exists: fail rejects it, skip leaves the user, replace changes the user." enum:"fail,skip,replace" default:"fail"`
	First      int    `help:"Number of the first line to take: an import that ended early says which." default:"1"`
	Rejected   string `help:"The file that rejected lines are added to, with the reasons, if there are any." default:"rejected.ndjson"`
}

const (
	importLines    = 500     // of a batch
	importBytes    = 2 << 20 // of users, from which on a batch is full
	importBatches  = 4       // under way at once
	importTries    = 50      // of a batch, in a row, that finish none of its lines
	importPause    = 200 * time.Millisecond
	importTold     = 2 * time.Second // between two lines of progress
	exitRejected   = 1
	ExitIncomplete = 2
)

// errNoProgress ends an import whose lines keep failing although the gateway responds.
var errNoProgress = errors.New("no answer within the deadline")

// importLine is a user on its way.
type importLine struct {
	fileUser
	op     string
	asked  bool   // an earlier try, or an earlier import, may have created the user
	status int    // what became of it; 0 for one that is still to be asked for
	reason string // of a refusal
}

// importBatch is what one batch takes of the users, or why there are no more.
type importBatch struct {
	number int
	lines  []importLine
	bytes  int             // of its users
	ids    map[string]bool // of its users
	done   chan struct{}   // closed when each line is done or rejected
	last   bool            // there are no more lines
	err    error
}

// cutBatches is a goroutine that makes batches of the users from a line on, until there are no more, or it is to stop.
// Lines about one user are done in the order of the file: a batch has one of them, and waits for the one before.
func cutBatches(stop context.Context, next userReader, told importFlags, batches chan<- importBatch) {
	defer close(batches)
	batch, open := newImportBatch(0), []importBatch(nil)
	asked := told.First > 1 && told.OnConflict == "fail" // the import before may have done later lines
	for {
		user, err := next()
		if err == nil && user.line < told.First {
			continue
		}
		user, id := withID(user)
		if err != nil || len(batch.lines) == importLines || batch.bytes >= importBytes || batch.ids[id] {
			select {
			case batches <- batch:
			case <-stop.Done():
				return
			}
			open, batch = append(slices.DeleteFunc(open, isBatchDone), batch), newImportBatch(batch.number+1)
		}
		if err != nil {
			if batch.last = err == io.EOF; !batch.last {
				batch.err = fmt.Errorf("the file cannot be read on: %w", err)
			}
			select {
			case batches <- batch:
			case <-stop.Done():
			}
			return
		}
		line := importLine{fileUser: user, op: "create", asked: asked}
		if user.malformed != nil {
			line.status, line.reason = http.StatusBadRequest, user.malformed.Error()
		}
		if !awaitUser(stop, open, id) {
			return
		}
		batch.lines, batch.bytes, batch.ids[id] = append(batch.lines, line), batch.bytes+len(user.text), id != ""
	}
}

func newImportBatch(number int) importBatch {
	return importBatch{number: number, ids: map[string]bool{}, done: make(chan struct{})}
}

func isBatchDone(batch importBatch) bool {
	select {
	case <-batch.done:
		return true
	default:
		return false
	}
}

// awaitUser waits until the batches that have a user are done. It returns false if the import is to stop.
func awaitUser(stop context.Context, open []importBatch, id string) bool {
	for _, batch := range open {
		if batch.ids[id] {
			select {
			case <-batch.done:
			case <-stop.Done():
				return false
			}
		}
	}
	return true
}

// withID returns a user and its id; "" for a line that will be refused. A user without an id gets one that is made of
// its line's number and text. So it is created once, by however many tries and imports of its file.
func withID(user fileUser) (fileUser, string) {
	fields := struct {
		ID jsontext.Value `json:"id"`
	}{}
	if user.malformed != nil || user.text.Kind() != '{' || json.Unmarshal(user.text, &fields) != nil {
		return user, ""
	}
	if fields.ID != nil {
		id, _ := jsontext.AppendUnquote(nil, fields.ID)
		return user, string(id)
	}
	// No Idempotency-Key has a space, so none makes the same id.
	id, more := uuid.NewHash(sha256.New(), api.IDNamespace, fmt.Appendf(nil, "%d %s", user.line, user.text), 8).String(), ","
	if rest := bytes.TrimSpace(user.text[1:]); rest[0] == '}' {
		more = ""
	}
	user.text = append(fmt.Appendf(nil, "{\"id\":%q%s", id, more), user.text[1:]...)
	return user, id
}

// sendBatches is a goroutine that has the users of batches created, one batch after the other, until there are no more
// or it is to stop. Then it sends nil.
func sendBatches(stop context.Context, gateway client.Client, told importFlags, batches <-chan importBatch,
	answered chan<- *importBatch) {
	for {
		batch, more := importBatch{}, false
		select {
		case batch, more = <-batches:
		case <-stop.Done(): // the input may be a pipe that brings nothing
		}
		if !more {
			answered <- nil
			return
		}
		for try, fruitless, before := 0, 0, len(batch.lines); ; try++ {
			left, pause := []*importLine{}, false
			for i := range batch.lines {
				if at := &batch.lines[i]; at.status == 0 {
					left, pause = append(left, at), pause || try > 0 && at.asked
				}
			}
			if len(left) == 0 {
				break
			}
			if len(left) < before { // beside an overload a batch may need many tries, each of which does some lines
				fruitless, before = 0, len(left)
			}
			if pause {
				time.Sleep(importPause)
			}
			err := postLines(gateway, left)
			if fruitless == importTries || errors.Is(err, client.ErrPermanent) {
				batch.err = cmp.Or(err, errNoProgress)
				break
			}
			fruitless++
			doubtful := []*importLine{}
			for _, at := range left {
				judgeLine(at, told.OnConflict)
				if at.status == http.StatusConflict && at.asked && told.OnConflict == "fail" {
					doubtful = append(doubtful, at)
				}
			}
			compareUsers(gateway, doubtful)
		}
		if batch.err == nil {
			close(batch.done)
		}
		answered <- &batch
	}
}

// judgeLine decides what the answer to a line means: it is done, refused, or to be asked for again, with status 0.
func judgeLine(at *importLine, onConflict string) {
	switch {
	case at.status == 0 || at.status == http.StatusServiceUnavailable:
		at.status, at.asked = 0, true
	case at.status == http.StatusConflict && onConflict == "replace":
		at.status, at.op = 0, "update"
	case at.status == http.StatusNotFound && at.op == "update": // it was deleted meanwhile
		at.status, at.op = 0, "create"
	}
}

// compareUsers looks which users are there, of lines that were refused as these exist, and may have been created by an
// earlier try: the line's own, then it is done, or another, then it stays refused. What cannot be read is asked for
// anew.
func compareUsers(gateway client.Client, lines []*importLine) {
	for some := range slices.Chunk(lines, api.MaxIDs) {
		wanted, query := make([]api.User, len(some)), url.Values{}
		for i, at := range some {
			_ = json.Unmarshal(at.text, &wanted[i]) // a gateway has read it
			query.Add("id", wanted[i].ID)
		}
		page, err := client.ListUsers(gateway, query)
		there := map[string]api.User{}
		for _, text := range page.Users {
			user := api.User{}
			err = cmp.Or(err, json.Unmarshal(text, &user))
			there[user.ID] = user
		}
		for i, at := range some {
			switch user, found := there[wanted[i].ID]; {
			case err != nil || !found:
				at.status = 0
			case user == wanted[i]:
				at.status, at.reason = http.StatusCreated, ""
			}
		}
	}
}

// postLines asks for lines in one batch, and notes the answer to each.
func postLines(gateway client.Client, lines []*importLine) error {
	body := bytes.Buffer{}
	for _, at := range lines {
		fmt.Fprintf(&body, "{\"op\":%q,\"user\":%s}\n", at.op, at.text)
	}
	results, err := client.PostBatch(gateway, &body, len(lines))
	for i, line := range results {
		at := lines[i]
		at.status, at.reason = line.Status, line.Problem.Detail
		for _, e := range line.Problem.Errors {
			at.reason += "; " + e.Field + ": " + e.Detail
		}
	}
	return err
}

// checkInput returns the bytes of an input that is a file, else 0. Error: it is the file of rejected lines, and so
// would grow for as long as it is read.
func checkInput(in io.Reader, rejected string) (int64, error) {
	file, isFile := in.(*os.File)
	if !isFile {
		return 0, nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0, err
	}
	if other, err := os.Stat(rejected); err == nil && os.SameFile(info, other) {
		return 0, fmt.Errorf("--rejected %s: expected another file than the one that is imported", rejected)
	}
	return info.Size(), nil
}

// Help returns the details that kong prints for the command.
func (importFlags) Help() string { return importHelp }

// runImport runs "gateway import" and returns the exit code.
func runImport(told importFlags, in io.Reader, log io.Writer) int {
	gateway, err := client.New(told.Flags, requestTimeout)
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return ExitIncomplete
	}
	if told.File != "-" {
		file, err := os.Open(told.File)
		if err != nil {
			fmt.Fprintln(log, "gateway:", err)
			return ExitIncomplete
		}
		defer file.Close()
		in = file
	}
	size, err := checkInput(in, told.Rejected)
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return ExitIncomplete
	}
	next := readNDJSON(in)
	if isCSV(told.Format, told.File) {
		next = readCSV(in)
	}
	stop, end := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer end()
	context.AfterFunc(stop, end) // a second signal ends it at once
	batches, answered := make(chan importBatch), make(chan *importBatch)
	go cutBatches(stop, next, told, batches)
	for range importBatches {
		go sendBatches(stop, gateway, told, batches, answered)
	}
	return tellImport(told, size, answered, end, log)
}
