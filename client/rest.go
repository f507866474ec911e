package client

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"iter"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// The timeouts that apply unless Options.AttemptTimeout is set.
const (
	// defaultAttemptTimeout is when a second attempt begins. It leaves time to succeed after a request that hangs.
	defaultAttemptTimeout = 2 * time.Second

	// defaultLateTimeout is when an attempt is given up. It outlasts a gateway's deadlines, of which a list's 9 s is
	// the longest.
	defaultLateTimeout = 10 * time.Second
)

// restTransport sends requests through gateways.
type restTransport struct {
	gateways httpapi.Client  // fails over between them
	life     context.Context // ends when the client is closed
	log      *slog.Logger
}

// checkRESTOptions rejects options that are invalid for gateways, or contradict each other.
func checkRESTOptions(o Options) error {
	switch {
	case o.CertDir != "" || o.MaxInFlight != 0:
		return invalid("Options.CertDir and Options.MaxInFlight apply only to a URL with %s", directScheme)
	case o.AttemptTimeout < 0:
		return invalid("Options.AttemptTimeout: expected a positive duration, found %v", o.AttemptTimeout)
	case o.Transport != nil && o.CAFile != "":
		return invalid("Options.CAFile does not apply to Options.Transport; give that transport the CAs")
	case o.TokenSource != nil && (o.Token != "" || o.TokenFile != ""):
		return invalid("expected either Options.TokenSource, or Options.Token or TokenFile")
	}

	return nil
}

// connectREST returns the transport for a list of gateways. A gateway without a scheme inherits that of the one before
// it, as in "https://gw-0:8080,gw-1:8080".
func connectREST(life context.Context, urls string, o Options) (transport, error) {
	if err := checkRESTOptions(o); err != nil {
		return nil, err
	}

	hooks := httpapi.Hooks{Transport: o.Transport}
	if o.TokenSource != nil {
		hooks.Token = o.TokenSource.Token
	}

	var gateways []httpapi.Client
	flags := httpapi.ReadPipes(httpapi.Flags{Token: o.Token, TokenFile: o.TokenFile, CA: o.CAFile})
	hasToken := o.Token != "" || o.TokenFile != "" || o.TokenSource != nil
	scheme, isLocal := "", false // of the last URL that had a scheme
	for gateway := range strings.SplitSeq(urls, ",") {
		gateway = strings.TrimSpace(gateway)
		if before, after, found := strings.Cut(gateway, "://"); found {
			scheme, gateway = before, after
			isLocal = httpapi.CheckCleartext(gateway) == nil
		}
		if scheme != "http" && scheme != "https" {
			return nil, invalid("expected a URL that begins with http://, https:// or %s, found %.80q", directScheme, urls)
		}

		// http:// for this machine does not ask for the same on the way to another.
		if err := httpapi.CheckCleartext(gateway); err != nil && hasToken && scheme == "http" && isLocal {
			return nil, invalid("%v", err)
		}

		flags.Gateway = scheme + "://" + gateway
		c, err := httpapi.NewWithHooks(flags, cmp.Or(o.AttemptTimeout, defaultAttemptTimeout), hooks)
		if err != nil {
			return nil, invalid("%s", inOwnTerms(err.Error(), err))
		}
		gateways = append(gateways, c)
	}

	all := httpapi.WithLateTimeout(httpapi.Failover(gateways), cmp.Or(o.AttemptTimeout, defaultLateTimeout))

	return restTransport{gateways: httpapi.WithMeta(all), life: life, log: o.Logger}, nil
}

func (t restTransport) close() { httpapi.Close(t.gateways) }

func (t restTransport) withPrivate() transport {
	whole := t
	whole.gateways = httpapi.WithPrivate(t.gateways)

	return whole
}

// untilClosed returns a context that ends with ctx, with the client, or by a call of release.
func untilClosed(ctx context.Context, t restTransport) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(t.life, cancel)
	if t.life.Err() != nil {
		cancel() // at once, so that nothing is sent
	}

	return ctx, func() {
		stop()
		cancel()
	}
}

func (t restTransport) do(ctx context.Context, op Op) (User, error) {
	if op.err != nil {
		return User{}, op.err
	}

	callCtx, release := untilClosed(ctx, t)
	defer release()
	gateway := httpapi.WithCondition(httpapi.WithContext(callCtx, t.gateways), op.filter)

	var user httpapi.TaggedUser
	var err error
	switch op.kind {
	case shard.Create:
		user, err = httpapi.CreateUser(gateway, fieldsOf(&op))
	case shard.Update:
		user, err = httpapi.UpdateUser(gateway, fieldsOf(&op), op.ifMatch)
	case shard.Delete:
		err = httpapi.DeleteUser(gateway, op.record.ID, op.ifMatch)
	default:
		user, err = httpapi.GetUser(gateway, op.record.ID)
	}

	return userFromJSON(user.User, user.Meta), err
}

func (t restTransport) erase(ctx context.Context, id string) error {
	callCtx, release := untilClosed(ctx, t)
	defer release()

	return httpapi.EraseUser(httpapi.WithContext(callCtx, t.gateways), id)
}

// getAll uses the list's parameter id, because a gateway of v0.11.0 lacks /api/users-by-id. ids is never empty.
func (t restTransport) getAll(ctx context.Context, ids []string) ([]User, error) {
	page, _, err := t.query(ctx, url.Values{"id": ids}, wantPage)

	return page.Users, err
}

func (t restTransport) writeAll(ctx context.Context, ops []Op, results []Result) {
	callCtx, release := untilClosed(ctx, t)
	defer release()

	writes := make([]httpapi.Write, len(ops))
	for i := range ops {
		line, _ := json.Marshal(lineOf(&ops[i])) // cannot fail for a valid write
		writes[i] = httpapi.Write{Line: line, IfMatch: ops[i].ifMatch}
	}

	httpapi.WriteAll(httpapi.WithContext(callCtx, t.gateways), writes)
	for i, w := range writes {
		results[i] = Result{ETag: w.ETag, Err: w.Err}
	}
}

func (t restTransport) query(ctx context.Context, values url.Values, goal queryGoal) (Page, int, error) {
	if selectsNobody(values) {
		return Page{}, 0, nil
	}

	callCtx, release := untilClosed(ctx, t)
	defer release()

	var source Source
	gateway := httpapi.WithSources(httpapi.WithContext(callCtx, t.gateways), func(kind string, scan api.ScanReason) {
		source = sourceOf(kind, scan)
	})
	if goal == wantCount {
		n, err := httpapi.CountUsers(gateway, values)
		return Page{Source: source}, int(n), err
	}

	page, next, err := httpapi.ReadUsers(gateway, values)
	users := make([]User, len(page))
	for i, user := range page {
		users[i] = userFromJSON(user, user.Meta)
	}

	return Page{Users: users, Next: next, Source: source}, 0, err
}

// feed yields only batches that have a checkpoint, and logs the interruptions between them.
func (t restTransport) feed(ctx context.Context, q httpapi.FeedQuery) iter.Seq2[httpapi.Batch, error] {
	return func(yield func(httpapi.Batch, error) bool) {
		callCtx, release := untilClosed(ctx, t)
		defer release()

		for batch, err := range httpapi.Follow(callCtx, []httpapi.Client{t.gateways}, q) {
			if batch.Notice != "" {
				t.log.Warn("the change feed was interrupted", "state", inOwnTerms(batch.Notice, batch.Broken))
			}
			if batch.Broken == nil && !yield(batch, err) {
				return
			}
		}
	}
}

// batchLine is the JSON of one write of a batch.
type batchLine struct {
	Op      string         `json:"op"`
	User    httpapi.Fields `json:"user"`
	IfMatch string         `json:"if_match,omitzero"`
	If      string         `json:"if,omitzero"`
	Created string         `json:"created,omitzero"`
}

var opNames = map[shard.Op]string{shard.Create: "create", shard.Update: "update", shard.Replace: "replace",
	shard.Delete: "delete"}

func lineOf(op *Op) batchLine {
	return batchLine{Op: opNames[op.kind], User: fieldsOf(op), IfMatch: op.ifMatch, If: op.filter,
		Created: wire.FormatTime(op.record.Created)}
}

// fieldsOf returns the fields that a write sends.
func fieldsOf(op *Op) httpapi.Fields {
	r := &op.record
	isWhole := op.kind == shard.Create || op.kind == shard.Replace

	fields := httpapi.Fields{ID: &r.ID}
	if isWhole || op.fields&shard.HasName != 0 {
		fields.Name = &r.Name
	}
	if isWhole || op.fields&shard.HasEmail != 0 {
		fields.Email = &r.Email
	}
	if isWhole || op.fields&shard.HasGroup != 0 {
		fields.Group = &r.Group
	}
	if r.Attributes != "" {
		fields.Attributes = jsontext.Value(r.Attributes)
	}
	if op.edits != nil { // a member is valid or absent, and an absent one leaves its map nil
		json.Unmarshal(op.operations.Increment, &fields.Increment)
		json.Unmarshal(op.operations.Add, &fields.Add)
		json.Unmarshal(op.operations.Remove, &fields.Remove)
	}

	return fields
}

func userFromJSON(u api.User, meta api.Meta) User {
	created, _ := api.ParseTime(meta.Created) // an invalid time is as good as unknown
	updated, _ := api.ParseTime(meta.Updated)

	return User{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group, Attributes: []byte(u.Attributes),
		ETag: meta.ETag, Created: api.TimeOf(created), Updated: api.TimeOf(updated)}
}
