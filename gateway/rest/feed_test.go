package rest

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/feed"
	"tandem/wire"
	"tandem/wire/api"
)

// readFeed returns the lines of a feed that ends.
func (r *rig) readFeed(query string) (lines []api.FeedLine) {
	r.T.Helper()
	for text := range strings.Lines(r.Must(200, "GET", api.FeedPath+"?follow=false&"+query, "").Body) {
		line, err := api.DecodeFeedLine([]byte(text))
		if err != nil {
			r.T.Fatal(err)
		}
		lines = append(lines, line)
	}
	if last := lines[len(lines)-1]; lines[0].Op != api.OpCheckpoint || !last.CaughtUp || !last.Complete {
		r.T.Fatalf("got a feed from %+v to %+v, want a checkpoint first, and one that has caught up last", lines[0], last)
	}
	return lines
}

// followFeed opens an endless feed, and returns a function that reads up to the next line that matches.
func (r *rig) followFeed(query string) func(func(api.FeedLine) bool) api.FeedLine {
	r.T.Helper()
	response, err := http.Get(r.URL + api.FeedPath + "?follow=true&" + query)
	if err != nil || response.StatusCode != 200 {
		r.T.Fatalf("open the feed: %v, %v", response, err)
	}
	r.T.Cleanup(func() { response.Body.Close() })

	in := bufio.NewReader(response.Body)
	return func(matches func(api.FeedLine) bool) api.FeedLine {
		r.T.Helper()
		giveUp := time.AfterFunc(fake.MaxWait, func() { response.Body.Close() })
		defer giveUp.Stop()

		for {
			text, err := in.ReadBytes('\n')
			line, malformed := api.DecodeFeedLine(text)
			if err != nil || malformed != nil {
				r.T.Fatalf("read the feed: %v, %v", err, malformed)
			}
			if line.Op == api.OpCopy { // a large copy may take long, but unlike heartbeats, it ends
				giveUp.Reset(fake.MaxWait)
			}
			if matches(line) {
				return line
			}
		}
	}
}

func hasOp(op string) func(api.FeedLine) bool { return func(l api.FeedLine) bool { return l.Op == op } }

func lastToken(lines []api.FeedLine) string { return lines[len(lines)-1].Token }

// summarize returns the op and the user's id of each line but the checkpoints.
func summarize(lines []api.FeedLine) (ops []string) {
	for _, line := range lines {
		if line.Op != api.OpCheckpoint {
			ops = append(ops, line.Op+" "+line.User.ID)
		}
	}
	return ops
}

func TestFeedDeliversWritesAfterItsToken(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	empty := lastToken(r.readFeed(""))
	r.Must(201, "POST", "/api/user", `{"id":"a","name":"<b>\"\n\u2028","email":"e","group":-7}`)
	now := lastToken(r.readFeed("since=now"))
	r.Must(200, "PATCH", "/api/user/a", `{"group":8}`)

	if got := r.readFeed(""); !slices.Equal(summarize(got), []string{"copy a"}) {
		t.Errorf("got the copy %+v", got)
	}
	r.Must(204, "DELETE", "/api/user/a", "")

	all := []string{"create a", "update a", "delete a"}
	for since, want := range map[string][]string{empty: all, "oldest": all, now: all[1:], "now": nil} {
		if got := summarize(r.readFeed("since=" + since)); !slices.Equal(got, want) {
			t.Errorf("since=%s: got %q, want %q", since, got, want)
		}
	}

	update := r.readFeed("since=" + now)[1]
	if want := (api.User{ID: "a", Name: "<b>\"\n\u2028", Email: "e", Group: 8}); !api.SameUser(&update.User, &want) || update.Time.IsZero() {
		t.Errorf("got %+v, want the whole user %+v and a time", update, want)
	}

	got := r.Must(200, "HEAD", api.FeedPath+"/?follow=true", "")
	if got.Header.Get(api.ShardsHeader) != "24" || got.Header.Get("Tandem-Nodes-Touched") != "2" ||
		got.Header.Get("X-Accel-Buffering") != "no" || got.Header.Get(api.IncarnationHeader) == "" {
		t.Errorf("got the headers %v", got.Header)
	}
}

func TestFeedCopiesEachUserOnceAcrossAResume(t *testing.T) {
	t.Parallel()
	const users = 2000
	r := newRig(t, ample, ample/2)
	r.store.Fill(users)

	lines := r.readFeed("partition=5/6")
	want := summarize(lines)
	unconfirmed := 0
	for i, line := range lines {
		if unconfirmed++; line.Op != api.OpCheckpoint {
			if line.Shard%6 != 5 || unconfirmed > feed.CheckpointLines {
				t.Fatalf("got %+v, %d lines after a checkpoint", line, unconfirmed)
			}
			continue
		}

		unconfirmed = 0
		if got := summarize(slices.Concat(lines[:i], r.readFeed("since="+line.Token))); !slices.Equal(got, want) {
			t.Fatalf("resuming at line %d copied %d users, want the same %d", i, len(got), len(want))
		}
	}

	copied := summarize(r.readFeed(""))
	slices.Sort(copied)
	if len(copied) != users || len(slices.Compact(copied)) != users {
		t.Errorf("got %d lines, want each of %d users once", len(copied), users)
	}
}

func TestFeedReportsGaps(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", ada)
	token := lastToken(r.readFeed(""))
	r.Must(200, "PATCH", "/api/user/13AE742", `{"group":8}`)
	r.store.Expire()

	if got := r.Must(410, "GET", api.FeedPath+"?since="+token, ""); !strings.Contains(got.Body, "--event-retention") {
		t.Errorf("got %s, want advice", got.Body)
	}
	if got := summarize(r.readFeed("on_gap=copy&since=" + token)); !slices.Equal(got, []string{"reset ", "copy 13AE742"}) {
		t.Errorf("got %q, want a reset and a new copy", got)
	}

	for _, foreign := range []feed.Token{feed.NewToken([16]byte{2}, 24, feed.Partition{Of: 1}),
		feed.NewToken([16]byte{1}, 48, feed.Partition{Of: 1})} {
		r.Must(410, "GET", api.FeedPath+"?on_gap=copy&since="+feed.EncodeToken(foreign), "")
	}

	next := r.followFeed("since=now")
	r.store.Fill(1)
	if got := next(hasOp(api.OpError)); got.Problem.Status != 410 {
		t.Errorf("got %+v, want status 410", got)
	}
}

func TestFeedRejectsInvalidParameters(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	token := lastToken(r.readFeed("partition=1/3"))

	for query, want := range map[string]string{
		"since=": "since", "since=yesterday": "since", "since=" + token[:len(token)-4]: "since",
		"since=" + strings.Repeat("A", 9000): "since", "since=now&since=now": "since", "follow=yes": "follow",
		"on_gap=skip": "on_gap", "partition=3/3": "partition", "partition=0/0": "partition", "partition=1": "partition",
		"partition=-1/3": "partition", "partition=0/25": "partition", "partition=2/3&since=" + token: "partition",
		"limit=1": "limit",
	} {
		if got := gatewaytest.CheckProblem(t, r.Must(400, "GET", api.FeedPath+"?"+query, "")); !slices.Equal(got, []string{want}) {
			t.Errorf("%.50s: got the invalid fields %q, want %s", query, got, want)
		}
	}
}

func TestFeedSkipsUnavailableShards(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	next := r.followFeed("since=now")
	create := func(id string) {
		s, _ := shard.ShardOf(r.store.Layout, id)
		r.store.Respond(r.nodes[s%3].Name, &wire.Message{Kind: wire.Write, Op: shard.Create, Shard: uint64(s),
			Request: shard.RequestID{id[0]}, Record: shard.Record{ID: id}})
	}
	reject := func(*wire.Message) (fake.Action, *wire.Message) {
		return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Busy, Text: "busy"}
	}

	r.nodes[0].Stop()
	create(r.idLedBy(0, "a"))
	next(hasOp(api.OpCreate))

	r.nodes[1].SetHook(reject)
	skipped := next(func(l api.FeedLine) bool { return len(l.Unavailable) == 8 })
	if skipped.CaughtUp || !slices.Equal(skipped.Unavailable, []int{0, 3, 6, 9, 12, 15, 18, 21}) {
		t.Errorf("got %+v, want the shards of db-0 and db-1 as unavailable", skipped)
	}

	held, served := r.idLedBy(0, "b"), r.idLedBy(2, "c")
	create(held)
	create(served)
	first := next(hasOp(api.OpCreate))
	r.nodes[1].SetHook(nil)
	if second := next(hasOp(api.OpCreate)); first.User.ID != served || second.User.ID != held {
		t.Errorf("got %s and %s, want %s and %s", first.User.ID, second.User.ID, served, held)
	}
}

// The fast path cannot stream, so it must hand a feed request to net/http, even if it has the request's headers cached.
func TestFeedAfterAPlainRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for _, path := range []string{api.FeedPath, api.FeedPath + "/", "/api/user/%63hanges"} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(r.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(fake.MaxWait))

		in := bufio.NewReader(conn)
		for _, step := range [][2]string{{"/api/user/changes2", "not found"}, {path + "?follow=false", `"caught_up":true`}, {countPath, "count"}} {
			fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", step[0])
			response, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), step[1]) {
				t.Errorf("GET %s: got %.200s, %v", step[0], body, err)
			}
		}
	}
}

// Socket buffers can block a write to a slow client for longer than the nodes keep their writes.
func TestFeedReadsWritesWhileItsClientIsBlocked(t *testing.T) {
	// Not parallel: its megabytes would take the CPU from the tests that have a deadline.
	r := newRig(t, ample, ample/2)
	r.store.Fill(3000)
	r.store.Mutex.Lock()
	for id, user := range maps.Clone(r.store.Users) {
		user.Name = strings.Repeat("x", 8<<10) // 24 MB in total, more than the socket buffers hold
		r.store.Users[id] = user
	}
	r.store.Mutex.Unlock()

	next := r.followFeed("")
	first := next(hasOp(api.OpCopy)).User.ID
	lines := func(kind string) float64 { return r.metric(`tandem_feed_lines_total{kind="` + kind + `"} `) }
	for copied := -1.0; copied != lines("copy"); time.Sleep(3 * maxFlushWait) {
		copied = lines("copy")
	}

	r.Must(204, "DELETE", "/api/user/"+first, "")
	for end := time.Now().Add(fake.MaxWait); lines("write") == 0; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the feed has not read the write")
		}
	}
	if lines("copy") >= 3000 {
		t.Fatal("the whole copy was read, although the client was blocked")
	}
	r.store.Expire()

	if got := next(func(l api.FeedLine) bool { return l.Op == api.OpDelete || l.Op == api.OpError }); got.User.ID != first {
		t.Fatalf("got %+v, want the deletion of %s", got, first)
	}
	if got := next(func(l api.FeedLine) bool { return l.CaughtUp || l.Op == api.OpError }); !got.CaughtUp {
		t.Errorf("got %+v, want the copy to complete", got)
	}
}

func TestFeedsAreLimitedAndEndAtShutdown(t *testing.T) {
	// Not parallel: its megabytes would take the CPU from the tests that have a deadline.
	r := newRig(t, ample, ample/2)
	r.store.Fill(1500)
	r.store.Mutex.Lock()
	for id, user := range maps.Clone(r.store.Users) {
		user.Name = strings.Repeat("\x00", 8<<10) // 70 MB of JSON in total, more than the socket buffers hold
		r.store.Users[id] = user
	}
	r.store.MaxPage = 10
	r.store.Mutex.Unlock()

	r.followFeed("")(hasOp(api.OpCopy)) // this client reads one line and then stalls
	next := r.followFeed("since=now")
	for range sharedFeeds - 2 {
		r.followFeed("since=now&partition=0/24")
	}
	r.Must(503, "GET", api.FeedPath+"?follow=false", "")
	r.Must(200, "GET", "/api/user?limit=1", "")

	close(r.service.Draining)
	if got := next(hasOp(api.OpError)); got.Problem.Status != 503 {
		t.Errorf("got %+v, want status 503", got)
	}
	for end := time.Now().Add(fake.MaxWait); freeFeeds(r.service) < sharedFeeds; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d feeds are still open", sharedFeeds-freeFeeds(r.service))
		}
	}
}

func TestTheMirrorExampleRuns(t *testing.T) {
	slow.Repetition(t, "it runs Python three times")
	if err := exec.Command("python3", "-c", "import sqlite3").Run(); err != nil {
		t.Skip("needs Python with SQLite: ", err)
	}
	mirror, err := filepath.Abs("../../examples/python/mirror.py")
	if err != nil {
		t.Fatal(err)
	}

	r, dir := newRig(t, ample, ample/2), t.TempDir()
	expect := func(want string) {
		t.Helper()
		run := exec.Command("python3", mirror)
		run.Dir, run.Env = dir, append(os.Environ(), "TANDEM_GATEWAY="+r.URL)
		run.Env = append(run.Env, "http_proxy=http://127.0.0.1:1", "no_proxy=") // a proxy would see the token
		if out, err := run.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), want) {
			t.Fatalf("got %s, %v; want %s", out, err, want)
		}
	}

	r.store.Fill(250)
	expect("250 users\n")
	if info, err := os.Stat(filepath.Join(dir, "users.db")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v and the error %v, want a file that only its owner can read", info, err)
	}
	r.Must(204, "DELETE", "/api/user/u1", "")
	expect("249 users\n")
	r.Must(204, "DELETE", "/api/user/u2", "")
	r.store.Expire()
	expect("248 users\n")
}

func TestNoTextSplitsALine(t *testing.T) {
	t.Parallel()
	const separators, escaped = "\u0085\u2028\u2029", `\u0085\u2028\u2029`
	const attributes = `{"` + separators + `":"\\u2028 \u0000"}`
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", withAttributes("a", attributes))
	r.Must(201, "POST", "/api/user", withAttributes("b", attributes))
	r.Must(200, "PATCH", "/api/user/b", `{"name":"`+separators+`"}`)

	results := r.Must(200, "POST", "/api/user/batch", `{"op":"update","user":`+attributes+"}", "Content-Type", api.NDJSON)
	for _, body := range []string{results.Body, r.Must(200, "GET", api.FeedPath+"?follow=false", "").Body} {
		if strings.ContainsAny(body, separators) || !strings.Contains(body, escaped) {
			t.Errorf("got %q, want the separators escaped", body)
		}
	}
	for _, line := range r.readFeed("") {
		if got := string(line.User.Attributes); line.Op == api.OpCopy && got != attributes {
			t.Errorf("user %s: decoded %q, want the stored %q", line.User.ID, got, attributes)
		}
	}
}
