package rest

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

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/router"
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
	known, size := make([]byte, min(max(r.ContentLength, 0), api.SmallBodyBytes)), 0
	err = nil // of a Content-Type that is not there
	for n := 0; err == nil && size < len(known); size += n {
		n, err = r.Body.Read(known[size:])
	}
	body := bytes.NewBuffer(known[:size])
	if err == nil && r.ContentLength != int64(size) {
		_, err = body.ReadFrom(io.LimitReader(r.Body, int64(api.SmallBodyBytes+1-size)))
	}
	if err == io.EOF {
		err = nil
	}
	if err == nil && body.Len() > api.SmallBodyBytes {
		select {
		case limits.large <- struct{}{}:
			_, err = body.ReadFrom(io.LimitReader(r.Body, limits.most-api.SmallBodyBytes))
			<-limits.large
		default:
			return refused(http.StatusServiceUnavailable,
				fmt.Sprintf("%d other bodies of more than %d bytes are being read", cap(limits.large), api.SmallBodyBytes))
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
func refuseUser(method string, bad []api.FieldError, err error) *response {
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
func outcomeResponse(id string, p api.Preconditions, o router.Outcome, success int, body []byte) response {
	if o.Err != nil {
		status := http.StatusServiceUnavailable
		if errors.Is(o.Err, router.ErrRejected) {
			status = http.StatusInternalServerError
		}
		a := problem(status, o.Err.Error()+uncertaintyText(o.UncertainAttempts), nil)
		a.account = o.Timing
		return a
	}
	a, m := response{}, o.Message
	current := shard.Record{ID: m.Record.ID, Epoch: m.Record.Epoch, LSN: m.Record.LSN}
	tag := api.EntityTag{Position: shard.Position{Epoch: current.Epoch, LSN: current.LSN}, Suffix: o.TagSuffix}
	switch m.Result {
	case wire.Missing:
		a = problem(http.StatusNotFound, "no user has the id "+id, nil)
		if err := shard.CheckID(id); err != nil { // only a migrated user could have had it
			a = problem(http.StatusUnprocessableEntity, "no user can have this id", []api.FieldError{{Field: "id", Detail: err.Error()}})
		}
	case wire.Exists:
		a = problem(http.StatusConflict, "a user has the id "+id+" already", nil)
	case wire.Mismatch:
		unmet := shard.Weigh(conditionOn(p.IfMatch, tag), conditionOn(p.IfNoneMatch, tag), current)
		a = problem(http.StatusPreconditionFailed, unmetDetail(unmet, p.IfNoneMatch, current), nil)
		if current.ID != "" {
			a.etag = string(api.AppendTag(nil, tag))
		}
	case wire.Oversized:
		a = problem(http.StatusUnprocessableEntity, "the user would be too large",
			[]api.FieldError{{Field: "name", Detail: api.TooLongDetail}, {Field: "email", Detail: api.TooLongDetail}})
	case wire.Reused:
		a = problem(http.StatusUnprocessableEntity, "another write of this user was done with this Idempotency-Key", nil)
	case wire.Deleted:
		a.status = http.StatusNoContent
	default:
		m.Record.ID = id
		if a.status = success; body != nil {
			a.body = append(api.AppendUser(body, &m.Record), '\n')
		}
		a.version = tag
		a.etag = string(api.AppendTag(make([]byte, 0, api.MaxTagBytes), tag))
	}
	a.touched, a.account = int(m.Touched), o.Timing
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

func createUser(service *Service, c *call) response {
	body, refused := readBody(bodyLimits{"application/json", api.MaxBodyBytes, service.bodies}, c.http)
	if refused != nil {
		return *refused
	}
	c.began = admission.ArrivalTime(c.peer, c.waited, proc.Clock()) // a slow upload is the client's own time
	user, _, bad, err := api.DecodeUser(&c.json, body, wire.HasName|wire.HasEmail|wire.HasGroup)
	if refused = refuseUser(c.http.Method, bad, err); refused != nil {
		return *refused
	}
	p, refused := readConditions(c.http.Header, api.MaxTags)
	if refused != nil {
		return *refused
	}
	request, id, refused := chooseRequest(c, user.ID)
	if refused != nil {
		return *refused
	}
	user.ID, c.about = id, id
	s, _ := shard.ShardOf(service.Router.Layout, user.ID)
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.Write, s, len(body)), c.http) {
		return rejected(&c.pass)
	}
	m := &wire.Message{Kind: wire.Write, Shard: uint64(s), Request: request, Op: wire.Create, Record: user}
	answered := router.Do(service.Router, waveOfOne(c, m, p), c.began)[0].Outcome
	a := outcomeResponse(user.ID, p, answered, http.StatusCreated, c.body[:0])
	if a.status == http.StatusCreated {
		a.location = reference(c.http, user.ID)
	}
	return shorten(c.http, a)
}

// updateUser answers PUT, whose body names the user, and PATCH, whose URL does: a merge patch (RFC 7396).
func updateUser(service *Service, c *call) response {
	limits, required := bodyLimits{"application/json", api.MaxBodyBytes, service.bodies}, uint8(api.HasID)
	if c.id != "" {
		limits.media, required = mergePatch, 0
	}
	body, refused := readBody(limits, c.http)
	if refused != nil {
		return *refused
	}
	c.began = admission.ArrivalTime(c.peer, c.waited, proc.Clock()) // a slow upload is the client's own time
	user, have, bad, err := api.DecodeUser(&c.json, body, required)
	if c.id != "" {
		user.ID, bad = patchedID(c.id, user.ID, have, bad)
	}
	if refused = refuseUser(c.http.Method, bad, err); refused != nil {
		return *refused
	}
	c.about = user.ID
	p, refused := readConditions(c.http.Header, api.MaxTags)
	if refused != nil {
		return *refused
	}
	request, _, refused := chooseRequest(c, user.ID)
	if refused != nil {
		return *refused
	}
	s, _ := shard.ShardOf(service.Router.Layout, user.ID)
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.Write, s, len(body)), c.http) {
		return rejected(&c.pass)
	}
	m := &wire.Message{Kind: wire.Write, Shard: uint64(s), Request: request, Op: wire.Update, Fields: have &^ api.HasID,
		Record: user}
	answered := router.Do(service.Router, waveOfOne(c, m, p), c.began)[0].Outcome
	a := outcomeResponse(user.ID, p, answered, http.StatusOK, c.body[:0])
	if a.status == http.StatusOK && c.id == "" {
		a.about = reference(c.http, user.ID)
	}
	return shorten(c.http, a)
}

// patchedID returns the id of the user that a merge patch is for, which the URL names, with what is wrong about it: the
// patch may name it, too, as what GET gives does, but not change it.
func patchedID(id, named string, have uint8, bad []api.FieldError) (string, []api.FieldError) {
	if err := shard.CheckID(id); err != nil {
		return id, append(bad, api.FieldError{Field: "id", Detail: "no user can have the id in the URL: " + err.Error()})
	}
	if have&api.HasID != 0 && shard.CheckID(named) == nil && named != id {
		return id, append(bad, api.FieldError{Field: "id", Detail: "expected the id in the URL: a user's id cannot be changed"})
	}
	return id, bad
}

func deleteUser(service *Service, c *call) response {
	if err := shard.CheckID(c.id); err != nil && !shard.IsLegacyID(c.id) {
		return problem(http.StatusUnprocessableEntity, "no user can have this id", []api.FieldError{{Field: "id", Detail: err.Error()}})
	}
	p, refused := readConditions(c.http.Header, api.MaxTags)
	if refused != nil {
		return *refused
	}
	request, _, refused := chooseRequest(c, c.id)
	if refused != nil {
		return *refused
	}
	s, _ := shard.ShardOf(service.Router.Layout, c.id)
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.Write, s, 0), c.http) {
		return rejected(&c.pass)
	}
	m := &wire.Message{Kind: wire.Write, Shard: uint64(s), Request: request, Op: wire.Delete,
		Record: wire.Record{ID: c.id}}
	answered := router.Do(service.Router, waveOfOne(c, m, p), c.began)[0].Outcome
	return outcomeResponse(c.id, p, answered, http.StatusNoContent, nil)
}

func getUser(service *Service, c *call) response {
	if err := shard.CheckID(c.id); err != nil {
		return problem(http.StatusUnprocessableEntity, "no user can have this id", []api.FieldError{{Field: "id", Detail: err.Error()}})
	}
	s, _ := shard.ShardOf(service.Router.Layout, c.id)
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.Read, s, 0), c.http) {
		return rejected(&c.pass)
	}
	m := &wire.Message{Kind: wire.Get, Shard: uint64(s), Request: c.request, Record: wire.Record{ID: c.id}}
	answered := router.Do(service.Router, waveOfOne(c, m, api.Preconditions{}), c.began)[0].Outcome
	return outcomeResponse(c.id, api.Preconditions{}, answered, http.StatusOK, c.body[:0])
}

// refuseCountWrite answers a DELETE or a PATCH of the count.
func refuseCountWrite(_ *Service, _ *call) response {
	a := problem(http.StatusMethodNotAllowed, "the count can only be read; the Allow header names what it has", nil)
	a.allow = countMethods
	return a
}

// respondUnavailable is the answer of a count or a list that failed.
func respondUnavailable(err error) response {
	return problem(http.StatusServiceUnavailable, err.Error(), nil)
}

func countUsers(service *Service, c *call) response {
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.List, noShard, 0), c.http) {
		return rejected(&c.pass)
	}
	spend(c, router.PhaseGateway)
	until := c.began + int64(service.Config.Deadline)
	counts, err := router.CountAll(service.Router, router.NewExclusions(service.Router.Layout), int(c.request[0]), until)
	spend(c, onCounts)
	if err != nil {
		return respondUnavailable(err)
	}
	body := strconv.AppendUint([]byte(`{"count":`), counts.Total, 10)
	return response{status: http.StatusOK, body: append(body, "}\n"...), touched: counts.NodesTouched}
}

// listUsers counts, plans the page, and reads it from the nodes that it counted on. What fails on the way is
// left out and all of it is done again; a walk that found its shards emptied since the count goes on behind them.
func listUsers(service *Service, c *call) response {
	q, bad := api.ParseListQuery(c.query)
	if refused := refuseParameters(append(c.bad, bad...)); refused != nil {
		return *refused
	}
	if !admission.Enter(service.Gate, &c.pass, ticketFor(service, c, admit.List, noShard, 0), c.http) {
		return rejected(&c.pass)
	}
	until := c.began + int64(service.Config.Deadline)
	late := time.NewTimer(time.Duration(until - proc.Clock()))
	defer late.Stop()
	select {
	case service.lists <- struct{}{}:
		defer func() { <-service.lists }()
	case <-late.C:
		return respondUnavailable(fmt.Errorf("%w: %d other lists are under way", router.ErrDeadline, cap(service.lists)))
	}
	spend(c, router.PhaseGateway)
	reason, first := errors.New("its shards were emptied again and again"), 0
	without := router.NewExclusions(service.Router.Layout)
	if q.After != "" {
		first, _ = shard.ShardOf(service.Router.Layout, q.After)
	}
	for proc.Clock() < until {
		counts, err := router.CountAll(service.Router, without, int(c.request[0]), until)
		spend(c, onCounts)
		if err != nil {
			return respondUnavailable(err)
		}
		frames, behind := router.PlanPage(service.Router.Layout, q, first, counts)
		users, total, failed, err := router.ReadPage(service.Router, frames, counts, q.Limit, until)
		spend(c, onPages)
		more := behind < service.Router.Layout.Shards
		switch {
		case err != nil:
			service.Metrics.Retries.WithLabelValues(string(router.RetryCover)).Inc()
			router.Exclude(without, frames[failed], err)
			reason = err
			continue
		case q.Walk && len(users) == 0 && more:
			first = behind
			continue
		}
		body, last := api.EncodePage(users)
		unread, refused := reserve(service, len(body), until)
		if refused != nil {
			return *refused
		}
		return response{status: http.StatusOK, body: body, unread: unread, touched: counts.NodesTouched,
			total: strconv.FormatUint(total, 10), link: api.LinkHeader(q, total, uint64(len(users)), last, more)}
	}
	return respondUnavailable(router.FailureError(true, reason))
}

// waveOfOne returns the wave of a call that asks for one thing.
func waveOfOne(c *call, m *wire.Message, p api.Preconditions) *router.Wave {
	c.wave = router.NextWave(c.wave, 1)
	c.wave.Operations[0].Message = *m
	c.wave.Operations[0].Conditions = p
	return c.wave
}
