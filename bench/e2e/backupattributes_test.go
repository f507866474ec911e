package e2e

import (
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"tandem/client/httpapi"
	"tandem/wire/api"
)

// usersWithCreation returns each user's JSON and creation time, by id.
func (c *testCluster) usersWithCreation() map[string]string {
	c.t.Helper()
	gateway, _ := httpapi.New(httpapi.Flags{Gateway: "http://" + c.plan.HTTP}, patience)
	users, _, err := httpapi.ReadUsers(gateway, url.Values{"include": {"meta"}})
	succeed(c.t, err)

	whole := map[string]string{}
	for _, user := range users {
		whole[user.ID] = string(api.AppendUser(nil, api.RecordOf(&user), api.Include{})) + user.Meta.Created
	}
	return whole
}

func TestUndoBringsBackAttributesAndCreationTimes(t *testing.T) {
	t.Parallel()
	c, dir := startTest(t, 3), t.TempDir()
	const fields = `"name":"Ada","email":"ada@example.org","group":7`

	c.applyBatch(`{"op":"create","user":{"id":"merged",`+fields+`,"attributes":{"n":1.50,"none":null,"in":{"a":"é\n"}}}}`,
		`{"op":"replace","user":{"id":"unknown",`+fields+`},"created":null}`)
	follower := c.followBackup(dir)
	defer follower.Wait()
	defer follower.Process.Kill()
	awaitBackup(t, dir)
	c.applyBatch(`{"op":"replace","user":{"id":"gone",` + fields + `,"attributes":{"a":[]}},"created":"2001-02-03T04:05:06Z"}`)

	want, at := c.usersWithCreation(), time.Now().Format(time.RFC3339Nano)
	time.Sleep(2 * time.Millisecond) // so that the accident falls in a later millisecond
	c.applyBatch(`{"op":"update","user":{"id":"merged","attributes":{"n":null,"in":{"stray":1}}}}`,
		`{"op":"delete","user":{"id":"gone"}}`, `{"op":"delete","user":{"id":"unknown"}}`,
		`{"op":"create","user":{"id":"unknown",`+fields+`}}`)
	awaitBackup(t, dir)

	said := c.mustTandem("restore", dir, "--at", at, "--overwrite")
	if got := c.usersWithCreation(); !maps.Equal(got, want) || !strings.HasPrefix(said, "1 user created, 2 changed") {
		t.Errorf("got %q, want %q: %s", got, want, said)
	}
}
