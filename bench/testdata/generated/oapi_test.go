package main

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"example.org/app/oapi"
)

// An optional field is a pointer, so this compiles only if the right fields are required.
func TestOapiCodegen(t *testing.T) {
	c, ctx := must(oapi.NewClientWithResponses(os.Getenv("TANDEM_GATEWAY"))), t.Context()

	user := oapi.NewUser{Name: "Alan", Email: "alan@example.org", Group: 7, Attributes: &oapi.Attributes{"hut": 8}}
	id := must(c.CreateUserWithResponse(ctx, nil, user)).JSON201.Id

	equal(t, must(c.PutUserWithResponse(ctx, id, nil, oapi.Patch{Name: new("Turing")})).JSON200.Name, "Turing")
	equal(t, must(c.PatchUserWithResponse(ctx, id, nil, oapi.Patch{Group: new(int64(0))})).JSON200.Group, 0)
	equal(t, must(c.UpdateUserWithResponse(ctx, nil, oapi.Update{Id: id, Email: new("a@x")})).JSON200.Email, "a@x")

	feed := must(c.ReadChanges(ctx, &oapi.ReadChangesParams{Follow: new(true)})).Body
	defer feed.Close()
	for lines := json.NewDecoder(feed); ; {
		if line := next[oapi.FeedLine](lines); line.User != nil && line.User.Id == id {
			break
		}
	}

	line := must(json.Marshal(oapi.Line{Op: "update", User: oapi.Patch{Id: &id, Name: new("A. Turing")}}))
	results := must(c.ChangeUsersWithBody(ctx, "application/x-ndjson", bytes.NewReader(line))).Body
	defer results.Close()
	equal(t, next[oapi.LineAnswer](json.NewDecoder(results)).Status, 200)

	// No update has mentioned the attributes, so none may have removed them by sending null.
	search := oapi.ListUsersParams{Filter: new("attributes.hut=8")}
	equal(t, len(*must(c.ListUsersWithResponse(ctx, &search)).JSON200), 1)
	equal(t, len(*must(c.GetUsersWithResponse(ctx, &oapi.GetUsersParams{Id: &[]string{id, "nobody"}})).JSON200), 1)
	equal(t, len(*must(c.GetUsersWithResponse(ctx, &oapi.GetUsersParams{})).JSON200), 0)

	equal(t, must(c.DeleteUserWithResponse(ctx, id, nil)).StatusCode(), 204)
	equal(t, must(c.GetUserWithResponse(ctx, id, nil)).ApplicationproblemJSON404.Code, "user_not_found")
	equal(t, len(must(c.ListNodesWithResponse(ctx, nil)).JSON200.Nodes), 3)
}
