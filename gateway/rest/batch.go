package rest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/proc"
)

// The limits of a batch, and of all that are under way.
const (
	maxLines   = 1000
	maxBatches = 16 // that are read or served at once
	// The cost of one wave of lines. A long line costs one more for each askBytes of it, because its bytes are what delays
	// other requests.
	waveAsks  = 32
	askBytes  = 512
	keptWaves = 64 // whose memory waits to be used again
)

// lineTakes is for how many ns a line is read and answered while other batches are, too: so much earlier its batch
// gives up.
const lineTakes = 60 * 1000

// lineAnswer is how many bytes the answer to a line may have beside what it repeats of the line.
const lineAnswer = 512

// change is a line of a batch: a write of a user, and its preconditions as in the headers of a single one.
type change struct {
	Op          string         `json:"op"`
	User        jsontext.Value `json:"user"`
	IfMatch     *string        `json:"if_match"`
	IfNoneMatch *string        `json:"if_none_match"`
}

// changeKind is what a line's op means: the write, the fields that its user must have, and the status when it is done.
type changeKind struct {
	op       wire.Op
	required uint8
	success  int
}

// changeKinds are the ops of lines.
var changeKinds = map[string]changeKind{
	"create": {wire.Create, wire.HasName | wire.HasEmail | wire.HasGroup, http.StatusCreated},
	"update": {wire.Update, api.HasID, http.StatusOK},
	"delete": {wire.Delete, api.HasID, http.StatusNoContent},
}

// batchLine is one on its way: what a node is asked, or the answer that refuses it.
type batchLine struct {
	text     []byte
	asks     bool        // it is not refused
	kind     changeKind  // without an op it is a get
	user     wire.Record // its id is "" while none is known
	fields   uint8       // of an update
	shard    int
	p        api.Preconditions
	follows  bool       // a line before is about the same user
	later    *batchLine // the next one that is; nil for none
	answered response
}

// batch is a request on its way through its stages.
type batch struct {
	service *Service
	request *http.Request
	lines   []batchLine
	began   int64 // ns on the boot-time clock, when it had been read
	answer  response
	refused bool
}

// batchStages are the steps of a batch.
var batchStages = [...]func(batch) batch{splitLines, readLines, orderLines, askLines, answerLines}

// serveBatch does many writes of one request, each by itself: one may be refused and the next one done.
func serveBatch(service *Service, c *call) response {
	select {
	case service.batches <- struct{}{}:
		defer func() { <-service.batches }()
	default:
		a := problem(http.StatusServiceUnavailable, fmt.Sprintf("%d other batches are under way", cap(service.batches)), nil)
		a.hangUp = true
		return a
	}
	body, refused := readBody(bodyLimits{api.NDJSON, api.MaxBatchBytes, make(chan struct{}, 1)}, c.http)
	if refused == nil {
		refused = refuseKey(c.http.Header)
	}
	if refused != nil {
		return *refused
	}
	c.began = admission.ArrivalTime(c.peer, c.waited, proc.Clock())
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.Batch, noShard, 0), c.http) {
		return rejected(&c.pass)
	}
	b := batch{service: service, request: c.http, began: c.began, lines: []batchLine{{text: body}}}
	most := len(body) + lineAnswer*min(maxLines, 1+bytes.Count(body, []byte("\n")))
	unread, refused := reserve(service, most, b.began+int64(service.Config.Deadline))
	if refused != nil {
		return *refused
	}
	for _, stage := range batchStages {
		if b = stage(b); b.refused {
			break
		}
	}
	if b.answer.unread = unread; !b.refused {
		c.lines = b.lines
	}
	return b.answer
}

// splitLines makes lines of a body. Those without text are none.
func splitLines(b batch) batch {
	body := b.lines[0].text
	b.lines = make([]batchLine, 0, min(maxLines, 1+bytes.Count(body, []byte("\n"))))
	found := 0
	for text := range bytes.Lines(body) {
		if text = bytes.TrimSpace(text); len(text) > 0 {
			if found++; found <= maxLines { // a body of millions of short lines is only counted
				b.lines = append(b.lines, batchLine{text: text})
			}
		}
	}
	if b.refused = found == 0 || found > maxLines; b.refused {
		status := http.StatusRequestEntityTooLarge
		if found == 0 {
			status = http.StatusBadRequest
		}
		b.answer = problem(status, fmt.Sprintf("expected 1 to %d lines, found %d; none was done", maxLines, found), nil)
	}
	return b
}

// readLines makes the write of each line, or the answer that refuses it.
func readLines(b batch) batch {
	in, c := &api.UserDecoder{}, change{}
	for i := range b.lines {
		at := &b.lines[i]
		c = change{User: c.User[:0]}
		if err := json.Unmarshal(at.text, &c, json.RejectUnknownMembers(true)); err != nil {
			if wrong := (*json.SemanticError)(nil); errors.As(err, &wrong) && wrong.Err != nil {
				err = wrong.Err // without the names of Go's types
			}
			at.answered = problem(http.StatusBadRequest, `the line is malformed, expected {"op": "create", "user": {…}}: `+
				err.Error(), nil)
			continue
		}
		kind, known := changeKinds[c.Op]
		if !known {
			at.answered = problem(http.StatusUnprocessableEntity, "the line has fields that are wrong",
				[]api.FieldError{{Field: "op", Detail: "expected create, update or delete"}})
			continue
		}
		user, have, bad, err := api.DecodeUser(in, c.User, kind.required)
		if kind.op == wire.Delete && have&^api.HasID != 0 {
			bad = append(bad, api.FieldError{Field: "user", Detail: "expected only the id of a user that is to be deleted"})
		}
		if refused := refuseUser(c.Op, bad, err); refused != nil {
			at.answered = *refused
			continue
		}
		conditions := http.Header{}
		if c.IfMatch != nil {
			conditions["If-Match"] = []string{*c.IfMatch}
		}
		if c.IfNoneMatch != nil {
			conditions["If-None-Match"] = []string{*c.IfNoneMatch}
		}
		p, refused := readConditions(conditions, api.MaxTags)
		if refused != nil {
			at.answered = *refused
			continue
		}
		if have&api.HasID == 0 {
			user.ID = uuid.NewString()
		}
		at.shard, _ = shard.ShardOf(b.service.Router.Layout, user.ID)
		at.user, at.p, at.kind = user, p, kind
		at.asks = true
		if kind.op == wire.Update {
			at.fields = have &^ api.HasID
		}
	}
	return b
}

// orderLines has each line follow the one before that is about the same user.
func orderLines(b batch) batch {
	last := make(map[string]*batchLine, len(b.lines))
	for i := range b.lines {
		at := &b.lines[i]
		if !at.asks {
			continue
		}
		if before := last[at.user.ID]; before != nil {
			before.later, at.follows = at, true
		}
		last[at.user.ID] = at
	}
	return b
}

// askLines asks for all lines. Those of a shard go together, since its replicas do them together. Each shard has a
// goroutine, so that one that does not answer keeps only the turns of one wave from the others.
func askLines(b batch) batch {
	byShard := map[int][]*batchLine{} // in no order, so that not all batches ask the same shard first
	for i := range b.lines {
		if at := &b.lines[i]; at.asks && !at.follows {
			byShard[at.shard] = append(byShard[at.shard], at)
		}
	}
	deadline := int64(b.service.Config.Deadline)
	began := b.began - min(int64(len(b.lines))*lineTakes, deadline/4)
	over := make(chan struct{}, len(byShard))
	for _, lines := range byShard {
		go askInWaves(b.service, b.request, lines, began, over)
	}
	for range byShard {
		<-over
	}
	return b
}

// cutWave returns how many of the first lines are asked for at once, and how many turns they take. Turns are given in
// the order in which they are waited for, so larger waves would keep other batches from theirs.
func cutWave(lines []*batchLine) (n, turns int) {
	for ; n < len(lines); n++ {
		more := min(1+len(lines[n].text)/askBytes, waveAsks)
		if turns+more > waveAsks {
			break
		}
		turns += more
	}
	return n, turns
}

// askInWaves is a goroutine that asks for lines, and in a later wave for each one that follows about the same user.
func askInWaves(service *Service, r *http.Request, lines []*batchLine, began int64, over chan<- struct{}) {
	for len(lines) > 0 {
		n, turns := cutWave(lines)
		ticket := admit.Ticket{Class: admit.Lines, Cost: turns, Deadline: began + int64(service.Config.Deadline),
			Node: router.CurrentViews(service.Router.Views).Views[lines[0].shard].Leader}

		var p admission.Pass
		if !admission.Enter(service.Gate, &p, ticket, r) {
			rejectLines(lines, rejected(&p))
			break
		}

		var w *router.Wave
		select {
		case w = <-service.waves:
		default:
		}
		w = router.NextWave(w, n)
		for i, at := range lines[:n] {
			w.Operations[i].Message = messageOf(at)
			w.Operations[i].Conditions = at.p
		}
		asked := router.Do(service.Router, w, began) // which asks nobody after the deadline
		admission.Leave(service.Gate, &p)
		for i, at := range lines[:n] {
			body := []byte(nil)
			if at.kind.op == 0 {
				body = make([]byte, 0, 256)
			}
			at.answered = outcomeResponse(at.user.ID, at.p, asked[i].Outcome, at.kind.success, body)
			if at.later != nil {
				lines = append(lines, at.later)
			}
		}
		select {
		case service.waves <- w:
		default:
		}
		lines = lines[n:]
	}
	over <- struct{}{}
}

// rejectLines gives a response to lines, and to those that follow them about the same users.
func rejectLines(lines []*batchLine, a response) {
	for _, first := range lines {
		for at := first; at != nil; at = at.later {
			at.answered = a
		}
	}
}

// messageOf returns what a node is asked for a line.
func messageOf(at *batchLine) wire.Message {
	if at.kind.op == 0 {
		return wire.Message{Kind: wire.Get, Shard: uint64(at.shard), Record: at.user}
	}
	return wire.Message{Kind: wire.Write, Shard: uint64(at.shard), Request: uuid.New(), Op: at.kind.op, Fields: at.fields,
		Record: at.user}
}

// answerLines says what became of each line, in their order.
func answerLines(b batch) batch {
	body := make([]byte, 0, 80*len(b.lines))
	for i := range b.lines {
		at := &b.lines[i]
		body = strconv.AppendInt(append(body, `{"status":`...), int64(at.answered.status), 10)
		if at.user.ID != "" {
			body, _ = jsontext.AppendQuote(append(body, `,"id":`...), at.user.ID)
		}
		if at.answered.etag != "" {
			body, _ = jsontext.AppendQuote(append(body, `,"etag":`...), at.answered.etag)
		}
		if at.answered.detail != "" {
			body = append(append(body, `,"problem":`...), bytes.TrimSpace(at.answered.body)...)
		}
		body = append(body, "}\n"...)
	}
	b.answer = response{status: http.StatusOK, kind: api.NDJSON, body: body, touched: touchedBy(b), account: slowestLine(b)}
	return b
}

// touchedBy is how many nodes the lines of a batch needed, by the views as they are now.
func touchedBy(b batch) int {
	views, asked := router.CurrentViews(b.service.Router.Views).Views, map[int]bool{}
	for i := range b.lines {
		if at := &b.lines[i]; at.asks && at.answered.touched > 0 {
			v := views[at.shard]
			asked[v.Leader] = true
			if at.answered.touched > 1 {
				asked[v.Backup] = true
			}
		}
	}
	return len(asked)
}

// listOrUsers answers a GET of users: of those that it names, or a page of all.
func listOrUsers(service *Service, c *call) response {
	answer := listUsers
	if c.query.Has("id") {
		answer = getUsers
	}
	return answer(service, c)
}

// getUsers reads the users that a query names, each by itself, and gives those that are there, in its order.
func getUsers(service *Service, c *call) response {
	ids, bad := c.query["id"], c.bad
	for _, other := range [...]string{"offset", "limit", "after"} {
		if c.query.Has(other) {
			bad = append(bad, api.FieldError{Field: other, Detail: "id and " + other + " exclude each other"})
		}
	}
	if len(ids) > api.MaxIDs {
		bad = append(bad, api.FieldError{Field: "id", Detail: fmt.Sprintf("expected at most %d users, found %d", api.MaxIDs, len(ids))})
	}
	b := batch{service: service, request: c.http, began: c.began, lines: make([]batchLine, len(ids))}
	for i, id := range ids {
		if err := shard.CheckID(id); err != nil && !shard.IsLegacyID(id) {
			bad = append(bad, api.FieldError{Field: "id", Detail: err.Error()})
			continue
		}
		s, _ := shard.ShardOf(service.Router.Layout, id)
		b.lines[i] = batchLine{asks: true, kind: changeKind{success: http.StatusOK}, user: wire.Record{ID: id}, shard: s}
	}
	if refused := refuseParameters(bad); refused != nil {
		return *refused
	}
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.List, noShard, 0), c.http) {
		return rejected(&c.pass)
	}
	body := []byte{'['}
	for _, at := range askLines(b).lines {
		switch {
		case at.answered.status >= http.StatusInternalServerError:
			return at.answered
		case at.answered.status == http.StatusOK && len(body) > 1:
			body = append(body, ',')
			fallthrough
		case at.answered.status == http.StatusOK:
			body = append(body, bytes.TrimSpace(at.answered.body)...)
		}
	}
	body = append(body, "]\n"...)
	unread, refused := reserve(service, len(body), c.began+int64(service.Config.Deadline))
	if refused != nil {
		return *refused
	}
	return response{status: http.StatusOK, body: body, unread: unread, touched: touchedBy(b), account: slowestLine(b)}
}
