package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/proc"
)

// countMethods are those of the count, whose path the router cannot tell from that of a user.
const countMethods = "GET, HEAD, OPTIONS"

// mergePatch is the media type of a PATCH (RFC 7396).
const mergePatch = "application/merge-patch+json"

// bodyLimits is what a body may be: its media type, its greatest size, and an element for each large one that is read.
type bodyLimits struct {
	media string
	most  int64
	large chan struct{}
}

// readBody returns the body of a JSON request, or the problem with it. Few large ones are read at once, and none is
// given more memory than has arrived.
func readBody(limits bodyLimits, r *http.Request) ([]byte, *response) {
	kind, expected := r.Header.Get("Content-Type"), limits.media
	refused := func(status int, detail string) ([]byte, *response) {
		a := problem(status, detail, nil)
		if a.hangUp = true; r.Method == http.MethodPatch {
			a.acceptPatch = expected
		}
		return nil, &a
	}
	media, err := kind, error(nil)
	if kind != expected {
		media, _, err = mime.ParseMediaType(kind)
	}
	encoding := r.Header.Get("Content-Encoding")
	switch {
	case kind != "" && (err != nil || media != expected):
		return refused(http.StatusUnsupportedMediaType, fmt.Sprintf("expected Content-Type %s, found %q", expected, kind))
	case encoding != "" && encoding != "identity":
		return refused(http.StatusUnsupportedMediaType, fmt.Sprintf("expected no Content-Encoding, found %q", encoding))
	case r.ContentLength > limits.most:
		return refused(http.StatusRequestEntityTooLarge,
			fmt.Sprintf("expected a body of at most %d bytes, found %d", limits.most, r.ContentLength))
	}
	known, size := make([]byte, min(max(r.ContentLength, 0), smallBody)), 0
	err = nil // of a Content-Type that is not there
	for n := 0; err == nil && size < len(known); size += n {
		n, err = r.Body.Read(known[size:])
	}
	body := bytes.NewBuffer(known[:size])
	if err == nil && r.ContentLength != int64(size) {
		_, err = body.ReadFrom(io.LimitReader(r.Body, int64(smallBody+1-size)))
	}
	if err == io.EOF {
		err = nil
	}
	if err == nil && body.Len() > smallBody {
		select {
		case limits.large <- struct{}{}:
			_, err = body.ReadFrom(io.LimitReader(r.Body, limits.most-smallBody))
			<-limits.large
		default:
			return refused(http.StatusServiceUnavailable,
				fmt.Sprintf("%d other bodies of more than %d bytes are being read", cap(limits.large), smallBody))
		}
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return refused(http.StatusRequestTimeout,
			fmt.Sprintf("the request did not arrive whole in its time; %d bytes of its body came", body.Len()))
	case err != nil:
		return refused(http.StatusBadRequest, "the body could not be read: "+err.Error())
	case int64(body.Len()) > limits.most:
		return refused(http.StatusRequestEntityTooLarge, fmt.Sprintf("expected a body of at most %d bytes", limits.most))
	}
	return body.Bytes(), nil
}

// refuseUser is the problem with the user in a body, nil if there is none.
func refuseUser(method string, bad []fieldError, err error) *response {
	if err == nil && len(bad) == 0 {
		return nil
	}
	a := problem(http.StatusUnprocessableEntity, "the user of this "+method+" has fields that are wrong", bad)
	if err != nil {
		a = problem(http.StatusBadRequest, err.Error(), nil)
	}
	return &a
}

// uncertaintyText says of a write whether one of its tries may have done it, whatever the reason that one failed.
func uncertaintyText(uncertainTries int) string {
	switch uncertainTries {
	case 0:
		return ""
	case 1:
		return "; the write may have been done or may still be"
	}
	const ofAll = "; that was one of %d tries, and the write may have been done or may still be by any of them"
	return fmt.Sprintf(ofAll, uncertainTries)
}

// outcomeResponse makes the answer about the user with an id, of what became of a get or a write. The user is
// appended to body, unless that is nil.
func outcomeResponse(id string, p preconditions, o outcome, success int, body []byte) response {
	if o.err != nil {
		status := http.StatusServiceUnavailable
		if errors.Is(o.err, errNode) {
			status = http.StatusInternalServerError
		}
		a := problem(status, o.err.Error()+uncertaintyText(o.uncertainTries), nil)
		a.account = o.account
		return a
	}
	a, m := response{}, o.message
	current := shard.Record{ID: m.Record.ID, Epoch: m.Record.Epoch, LSN: m.Record.LSN}
	tag := entityTag{shard.Position{Epoch: current.Epoch, LSN: current.LSN}, o.tagSuffix}
	switch m.Result {
	case wire.Missing:
		a = problem(http.StatusNotFound, "no user has the id "+id, nil)
		if err := shard.CheckID(id); err != nil { // only a migrated user could have had it
			a = problem(http.StatusUnprocessableEntity, "no user can have this id", []fieldError{{"id", err.Error()}})
		}
	case wire.Exists:
		a = problem(http.StatusConflict, "a user has the id "+id+" already", nil)
	case wire.Mismatch:
		unmet := shard.Weigh(conditionOn(p.match, tag), conditionOn(p.unless, tag), current)
		a = problem(http.StatusPreconditionFailed, unmetDetail(unmet, p.unless, current), nil)
		if current.ID != "" {
			a.etag = string(appendTag(nil, tag))
		}
	case wire.Oversized:
		a = problem(http.StatusUnprocessableEntity, "the user would be too large",
			[]fieldError{{"name", tooLong}, {"email", tooLong}})
	case wire.Reused:
		a = problem(http.StatusUnprocessableEntity, "another write of this user was done with this Idempotency-Key", nil)
	case wire.Deleted:
		a.status = http.StatusNoContent
	default:
		m.Record.ID = id
		if a.status = success; body != nil {
			a.body = append(appendUser(body, &m.Record), '\n')
		}
		a.version = tag
		a.etag = string(appendTag(make([]byte, 0, maxTagBytes), tag))
	}
	a.touched, a.account = int(m.Touched), o.account
	return a
}

// reference names a user relative to the URL of all users, which ends in a slash or does not (RFC 3986, section 4.2):
// so it holds behind any prefix.
func reference(r *http.Request, id string) string {
	if strings.HasSuffix(r.URL.Path, "/") {
		return id
	}
	return "user/" + id
}

func createUser(wiring *wiring, c *call) response {
	body, refused := readBody(bodyLimits{"application/json", maxBody, wiring.Bodies}, c.http)
	if refused != nil {
		return *refused
	}
	c.began = arrival(c, proc.Clock()) // a slow upload is the client's own time
	user, _, bad, err := decodeUser(&c.json, body, wire.HasName|wire.HasEmail|wire.HasGroup)
	if refused = refuseUser(c.http.Method, bad, err); refused != nil {
		return *refused
	}
	p, refused := readConditions(c.http.Header, maxTags)
	if refused != nil {
		return *refused
	}
	request, id, refused := chooseRequest(c, user.ID)
	if refused != nil {
		return *refused
	}
	user.ID, c.about = id, id
	s, _ := shard.ShardOf(wiring.Layout, user.ID)
	if refused := enter(wiring, &c.pass, ticketFor(wiring, c, admit.Write, s, len(body)), c.http); refused != nil {
		return *refused
	}
	m := &wire.Message{Kind: wire.Write, Shard: uint64(s), Request: request, Op: wire.Create, Record: user}
	answered := askLeaders(wiring, waveOfOne(c, m, p), c.began)[0].outcome
	a := outcomeResponse(user.ID, p, answered, http.StatusCreated, c.body[:0])
	if a.status == http.StatusCreated {
		a.location = reference(c.http, user.ID)
	}
	return shorten(c.http, a)
}

// updateUser answers PUT, whose body names the user, and PATCH, whose URL does: a merge patch (RFC 7396).
func updateUser(wiring *wiring, c *call) response {
	limits, required := bodyLimits{"application/json", maxBody, wiring.Bodies}, uint8(hasID)
	if c.id != "" {
		limits.media, required = mergePatch, 0
	}
	body, refused := readBody(limits, c.http)
	if refused != nil {
		return *refused
	}
	c.began = arrival(c, proc.Clock()) // a slow upload is the client's own time
	user, have, bad, err := decodeUser(&c.json, body, required)
	if c.id != "" {
		user.ID, bad = patchedID(c.id, user.ID, have, bad)
	}
	if refused = refuseUser(c.http.Method, bad, err); refused != nil {
		return *refused
	}
	c.about = user.ID
	p, refused := readConditions(c.http.Header, maxTags)
	if refused != nil {
		return *refused
	}
	request, _, refused := chooseRequest(c, user.ID)
	if refused != nil {
		return *refused
	}
	s, _ := shard.ShardOf(wiring.Layout, user.ID)
	if refused := enter(wiring, &c.pass, ticketFor(wiring, c, admit.Write, s, len(body)), c.http); refused != nil {
		return *refused
	}
	m := &wire.Message{Kind: wire.Write, Shard: uint64(s), Request: request, Op: wire.Update, Fields: have &^ hasID,
		Record: user}
	answered := askLeaders(wiring, waveOfOne(c, m, p), c.began)[0].outcome
	a := outcomeResponse(user.ID, p, answered, http.StatusOK, c.body[:0])
	if a.status == http.StatusOK && c.id == "" {
		a.about = reference(c.http, user.ID)
	}
	return shorten(c.http, a)
}

// patchedID returns the id of the user that a merge patch is for, which the URL names, with what is wrong about it: the
// patch may name it, too, as what GET gives does, but not change it.
func patchedID(id, named string, have uint8, bad []fieldError) (string, []fieldError) {
	if err := shard.CheckID(id); err != nil {
		return id, append(bad, fieldError{"id", "no user can have the id in the URL: " + err.Error()})
	}
	if have&hasID != 0 && shard.CheckID(named) == nil && named != id {
		return id, append(bad, fieldError{"id", "expected the id in the URL: a user's id cannot be changed"})
	}
	return id, bad
}

func deleteUser(wiring *wiring, c *call) response {
	if err := shard.CheckID(c.id); err != nil && !shard.IsLegacyID(c.id) {
		return problem(http.StatusUnprocessableEntity, "no user can have this id", []fieldError{{"id", err.Error()}})
	}
	p, refused := readConditions(c.http.Header, maxTags)
	if refused != nil {
		return *refused
	}
	request, _, refused := chooseRequest(c, c.id)
	if refused != nil {
		return *refused
	}
	s, _ := shard.ShardOf(wiring.Layout, c.id)
	if refused := enter(wiring, &c.pass, ticketFor(wiring, c, admit.Write, s, 0), c.http); refused != nil {
		return *refused
	}
	m := &wire.Message{Kind: wire.Write, Shard: uint64(s), Request: request, Op: wire.Delete,
		Record: wire.Record{ID: c.id}}
	answered := askLeaders(wiring, waveOfOne(c, m, p), c.began)[0].outcome
	return outcomeResponse(c.id, p, answered, http.StatusNoContent, nil)
}

func getUser(wiring *wiring, c *call) response {
	if err := shard.CheckID(c.id); err != nil {
		return problem(http.StatusUnprocessableEntity, "no user can have this id", []fieldError{{"id", err.Error()}})
	}
	s, _ := shard.ShardOf(wiring.Layout, c.id)
	if refused := enter(wiring, &c.pass, ticketFor(wiring, c, admit.Read, s, 0), c.http); refused != nil {
		return *refused
	}
	m := &wire.Message{Kind: wire.Get, Shard: uint64(s), Request: c.request, Record: wire.Record{ID: c.id}}
	answered := askLeaders(wiring, waveOfOne(c, m, preconditions{}), c.began)[0].outcome
	return outcomeResponse(c.id, preconditions{}, answered, http.StatusOK, c.body[:0])
}

// refuseCountWrite answers a DELETE or a PATCH of the count.
func refuseCountWrite(_ *wiring, _ *call) response {
	a := problem(http.StatusMethodNotAllowed, "the count can only be read; the Allow header names what it has", nil)
	a.allow = countMethods
	return a
}

// respondUnavailable is the answer of a count or a list that failed.
func respondUnavailable(err error) response {
	return problem(http.StatusServiceUnavailable, err.Error(), nil)
}

func countUsers(wiring *wiring, c *call) response {
	if refused := enter(wiring, &c.pass, ticketFor(wiring, c, admit.List, noShard, 0), c.http); refused != nil {
		return *refused
	}
	spend(c, atGateway)
	until := c.began + int64(wiring.Config.Deadline)
	counts, err := countAll(wiring, noneExcluded(wiring.Layout), int(c.request[0]), until)
	spend(c, onCounts)
	if err != nil {
		return respondUnavailable(err)
	}
	body := strconv.AppendUint([]byte(`{"count":`), counts.total, 10)
	return response{status: http.StatusOK, body: append(body, "}\n"...), touched: counts.touched}
}

// listUsers counts, plans the page, and reads it from the nodes that it counted on. What fails on the way is
// left out and all of it is done again; a walk that found its shards emptied since the count goes on behind them.
func listUsers(wiring *wiring, c *call) response {
	q, bad := parseQuery(c.query)
	if refused := refuseParameters(append(c.bad, bad...)); refused != nil {
		return *refused
	}
	if refused := enter(wiring, &c.pass, ticketFor(wiring, c, admit.List, noShard, 0), c.http); refused != nil {
		return *refused
	}
	until := c.began + int64(wiring.Config.Deadline)
	late := time.NewTimer(time.Duration(until - proc.Clock()))
	defer late.Stop()
	select {
	case wiring.Lists <- struct{}{}:
		defer func() { <-wiring.Lists }()
	case <-late.C:
		return respondUnavailable(fmt.Errorf("%w: %d other lists are under way", errLate, cap(wiring.Lists)))
	}
	spend(c, atGateway)
	reason, first := errors.New("its shards were emptied again and again"), 0
	without := noneExcluded(wiring.Layout)
	if q.After != "" {
		first, _ = shard.ShardOf(wiring.Layout, q.After)
	}
	for proc.Clock() < until {
		counts, err := countAll(wiring, without, int(c.request[0]), until)
		spend(c, onCounts)
		if err != nil {
			return respondUnavailable(err)
		}
		frames, behind := planPage(wiring.Layout, q, first, counts)
		users, total, failed, err := readPage(wiring, frames, counts, q.Limit, until)
		spend(c, onPages)
		more := behind < wiring.Layout.Shards
		switch {
		case err != nil:
			wiring.Metrics.Retries.WithLabelValues(string(uncovered)).Inc()
			exclude(without, frames[failed], err)
			reason = err
			continue
		case q.Walk && len(users) == 0 && more:
			first = behind
			continue
		}
		body, last := encodePage(users)
		unread, refused := reserve(wiring, len(body), until)
		if refused != nil {
			return *refused
		}
		return response{status: http.StatusOK, body: body, unread: unread, touched: counts.touched,
			total: strconv.FormatUint(total, 10), link: link(q, total, uint64(len(users)), last, more)}
	}
	return respondUnavailable(unanswered(true, reason))
}
