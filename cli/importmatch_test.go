package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tandem/gateway/rest"
	"tandem/shard"
	"tandem/wire/api"
)

func TestMatchByEmail(t *testing.T) {
	t.Parallel()
	const text = "name,email,group\nInes,INES@x,5\nNew,new@x,6\nNewer,New@x,7\nDesk,desk@x,8\nNone,,9\nNo,n/a,9\n"

	for _, indexes := range [][]shard.Index{nil, {shard.EmailIndex}} {
		r := newRig(t, ample, ample)
		r.store.AddIndexes(indexes...)
		r.store.Put(shard.Record{ID: "ines", Email: "ines@x"}, shard.Record{ID: "a", Email: "desk@x"},
			shard.Record{ID: "b", Email: "Desk@x"})

		r.expectImport(text, "--match=email --dry-run", "update ines", "1 to create, 2 to change, 0 unchanged, 3 rej")
		r.expectImport(text, "--match=email --dry-run --on-conflict=skip", "1 to create, 0 to change, 2 unchanged")
		r.expectImport(text, "--match=email", "1 created, 2 changed, 0 skipped, 3 rejected", "the email of line 3",
			"several users have its email", "no email to match", "not an address")
		r.expectImport(text, "--match=email --first=4", "0 created, 0 changed, 1 skipped")
		r.expectImport(text, "--match=email --on-conflict=fail", "0 created, 0 changed, 0 skipped, 6 rejected")
		r.expectImport(text, "--match=email --on-conflict=replace", "0 created, 3 changed")
		r.expectImport(text, "--match=email --from=supabase --on-conflict=merge", "expected --on-conflict skip or fail")
		r.expectUser("ines", `"name":"Ines","email":"ines@x","group":5`)

		r.expectImport("id,name,email,group\na,A,other@x,1\nb,I,ines@x,2\nc,C,c@x,3\n", "--match=email",
			"1 created, 1 changed", "line 2 rejected: no user has its email, but one has its id")
		r.expectUser("b", "Desk@x")
		r.expectUser("c", "c@x")

		r.expectImport("email,group\nc@x,4\ntypo@x,4\n", "--match=email", "0 created, 1 changed", "a new user needs a name")
		r.expectUser("c", `"name":"C","email":"c@x","group":4`)

		const byID = "name,email,group\nInes,ines@x,1\nLate,late@x,1\n"
		r.expectImport(byID, "--map=id=email --on-conflict=merge", "1 created", "user ines has its email")
		r.expectImport(byID, "--map=id=email --on-conflict=replace", "0 created, 1 changed, 0 skipped, 1 rejected")
	}
}

func TestMatchFollowsTheConstraint(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	text := "name,email,group,login\n"
	for i := range 400 { // more than one filter holds
		text += fmt.Sprintf("n,e,%d,%s%d\n", i%2, strings.Repeat("l", i/2%40), i/2)
	}
	r.URL = r.withUniqueFields("attributes.login+per-group", "attributes.keys+each")

	r.expectImport(text, "--match=attributes.login --attributes", "400 created")
	r.expectImport(text, "--match=attributes.login --attributes", "0 created, 0 changed, 400 skipped")
	r.expectImport("login,plan\nl1,pro\n", "--match=attributes.login --attributes", "it has no group")
	r.expectImport("login,plan\nl1,pro\n", "--match=attributes.login --attributes --group=1", "1 changed")
	r.expectImport(text, "--match=attributes.login", "400 rejected", "--attributes reads")
	r.expectImport("Login,group\nl1,1\n", "--match=attributes.login --attributes", "the same case")
	r.expectImport(text, "--match=attributes.keys", "is an array")
	r.expectImport(text, "--match=attributes.logn", "is not unique")
	r.expectImport(text, "--match=name", "expected email")
}

// withUniqueFields returns the URL of a proxy that claims constraints.
func (r *rig) withUniqueFields(names ...string) string {
	gateway := rest.Routes(r.service)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/api/user/count" {
			w.Header().Set(api.UniqueHeader, api.FormatUniqueFields(names))
			return
		}
		gateway.ServeHTTP(w, q)
	}))
	r.T.Cleanup(proxy.Close)
	return proxy.URL
}

func TestMatchSparesAUserThatHasJustLostTheValue(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Email: "old@x"})
	proxy := r.behind(func(q *http.Request) int {
		if q.URL.Query().Get("id") == "a" {
			r.Must(200, "PATCH", "/api/user/a", `{"email":"new@x"}`)
		}
		return 0
	})

	r.expectImport("name,email,group\nA,old@x,1\n", "--match=email --gateway="+proxy, "user a lost its email")
	r.expectUser("a", "new@x")
}

func TestMergeByIDGuessesOnlyForNewUsers(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Name: "Dr Ek", Email: "a@x"})
	const text = "id,first_name,last_name,work_email,group\na,Mo,Ek,w@x,1\nb,Al,Oz,b@x,1\n"

	r.expectImport(text, "--on-conflict=merge --attributes", "1 created, 1 changed", "only new users get their name")
	r.expectUser("a", `"name":"Dr Ek","email":"a@x"`)
	r.expectUser("a", `"first_name":"Mo","last_name":"Ek","work_email":"w@x"`)
	r.expectUser("b", `"name":"Al Oz","email":"b@x"`)
}

func TestAGuessedNameNeverChangesAStoredUser(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Name: "Ann Lee", Email: "a@x"})
	const table = "Email Address,First Name,Last Name\na@x,ann,\n"

	for _, text := range []string{table, `{"email":"a@x","name":{"first":"ann","last":""}}`} {
		r.expectImport(text, "--match=email", "1 skipped", "only new users get their name")
	}
	r.expectImport(table, "--match=email --map=name=FirstName", "1 changed")
}

func TestAColumnOfUniqueElementsNeedsItsType(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.URL = r.withUniqueFields("attributes.logins+each", "attributes.nick")
	const text = "id;name;email;group;nick;logins\na;n;e;1;al;\nb;n;e;1;bo;[\"x:1\"]\n"

	r.expectImport(text, "--attributes", "nothing imported", "--type logins=array")
	r.expectImport(text, "--attributes --on-conflict=merge --dry-run", "--type logins=array")
	r.expectImport(text, "--attributes --type=logins=json", "2 created")
}
