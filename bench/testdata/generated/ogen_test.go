package main

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/ogen-go/ogen/ogenerrors"

	"example.org/app/ogen"
)

// anonymous supplies no credentials.
type anonymous struct{}

func (anonymous) Token(context.Context, ogen.OperationName) (ogen.Token, error) {
	return ogen.Token{}, ogenerrors.ErrSkipClientSecurity
}

func (anonymous) Browser(context.Context, ogen.OperationName) (ogen.Browser, error) {
	return ogen.Browser{}, ogenerrors.ErrSkipClientSecurity
}

func TestOgenUsers(t *testing.T) {
	c, ctx := must(ogen.NewClient(os.Getenv("TANDEM_GATEWAY"), anonymous{})), t.Context()
	text := ogen.NewOptString

	user := ogen.NewUser{Name: "Grace", Email: "grace@example.org", Group: 1<<53 + 1,
		Attributes: ogen.NewOptAttributes(ogen.Attributes{"rank": []byte(`"rear admiral"`)})}
	created := as[*ogen.UserHeaders](c.CreateUser(ctx, &user, ogen.CreateUserParams{}))
	id := created.Response.ID

	rename, ifUnchanged := &ogen.Patch{Name: text("Hopper")}, ogen.PutUserParams{ID: id, IfMatch: created.ETag}
	renamed := as[*ogen.ChangedHeaders](c.PutUser(ctx, rename, ifUnchanged))
	unmet := as[*ogen.UnmetHeaders](c.PutUser(ctx, rename, ifUnchanged))
	equal(t, unmet.Response.Code, "precondition_failed")
	equal(t, unmet.ETag, renamed.ETag)
	as[*ogen.Same](c.GetUser(ctx, ogen.GetUserParams{ID: id, IfNoneMatch: renamed.ETag}))

	found := as[*ogen.ListUsersOKHeaders](c.ListUsers(ctx, ogen.ListUsersParams{Include: ogen.NewOptInclude("meta"),
		Filter: text(`attributes.rank="rear admiral"`)})).Response
	equal(t, len(found), 1)
	equal(t, found[0].Group, user.Group)
	equal(t, found[0].Meta.Value.Etag, renamed.ETag.Value)
	equal(t, found[0].Attributes.Value["rank"].String(), `"rear admiral"`)

	var removal ogen.PatchUserApplicationJSON
	removal.Attributes.SetTo(ogen.Attributes{"rank": []byte("null")})
	as[*ogen.ChangedHeaders](c.PatchUser(ctx, &removal, ogen.PatchUserParams{ID: id}))
	as[*ogen.Done](c.UpdateUser(ctx, &ogen.Update{ID: id}, ogen.UpdateUserParams{Prefer: text("return=minimal")}))
	equal(t, as[*ogen.GetUserOKHeaders](c.GetUser(ctx, ogen.GetUserParams{ID: id})).Response.Attributes.Set, false)

	as[*ogen.CountUsersOKHeaders](c.CountUsers(ctx, ogen.CountUsersParams{}))
	as[*ogen.Done](c.DeleteUser(ctx, ogen.DeleteUserParams{ID: id}))
	equal(t, as[*ogen.GetUserNotFound](c.GetUser(ctx, ogen.GetUserParams{ID: id})).Code, "user_not_found")

	batch := ogen.ChangeUsersReq{Data: strings.NewReader(`{"op":"delete","user":{"id":"nobody"}}`)}
	results := json.NewDecoder(as[*ogen.ChangeUsersOK](c.ChangeUsers(ctx, batch)))
	equal(t, next[struct{ Problem ogen.Problem }](results).Problem.Code, "user_not_found")

	endless := ogen.ReadChangesParams{Since: text("now"), Follow: ogen.NewOptBool(true)}
	feed := as[*ogen.ReadChangesOKRawApplicationXNdjson](c.ReadChanges(ctx, endless)).Response.Body
	defer feed.Close()
	equal(t, next[struct{ Op string }](json.NewDecoder(feed)).Op, "checkpoint")
}

func TestOgenAdministration(t *testing.T) {
	c, ctx := must(ogen.NewClient(os.Getenv("TANDEM_GATEWAY"), anonymous{})), t.Context()

	as[*ogen.LiveOK](c.Live(ctx))
	as[*ogen.ReadyOK](c.Ready(ctx, ogen.ReadyParams{Verbose: ogen.NewOptString("")}))
	as[*ogen.MetricsOK](c.Metrics(ctx, ogen.MetricsParams{}))
	equal(t, len(*as[*ogen.StatusOK](c.Status(ctx))) > 0, true)
	equal(t, len(as[*ogen.ClusterNodes](c.ListNodes(ctx, ogen.ListNodesParams{})).Nodes), 3)
	equal(t, as[*ogen.ChangeNodesConflict](c.ChangeNodes(ctx, &ogen.NodeChange{Action: "cancel"})).Code, "change_refused")
	as[*ogen.IndexChange](c.CreateIndex(ctx, ogen.CreateIndexParams{Name: "group", DryRun: ogen.NewOptBool(true)}))
	as[*ogen.ClusterIndexes](c.ListIndexes(ctx))
}

func TestOgenAcceptsALaterRelease(t *testing.T) {
	var p ogen.Problem
	equal(t, p.UnmarshalJSON([]byte(`{"type":"about:blank","title":"t","status":400,"detail":"d","code":"new","new":1}`)), nil)
	equal(t, p.Validate(), nil)
}
