package cli

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"tandem/shard"
)

// expectImport imports text, and fails unless the output has each of wanted.
func (r *rig) expectImport(text, flags string, wanted ...string) string {
	r.T.Helper()
	_, output, _ := r.runImport(text, strings.Fields(flags)...)
	for _, want := range wanted {
		if !strings.Contains(output, want) {
			r.T.Errorf("%s: no %q in\n%s", flags, want, output)
		}
	}
	return output
}

func (r *rig) expectUser(id, want string) {
	r.T.Helper()
	if got := r.Must(200, "GET", "/api/user/"+id, "").Body; !strings.Contains(got, want) {
		r.T.Errorf("no %s in %s", want, got)
	}
}

func TestOnlyEditsAreApplied(t *testing.T) {
	t.Parallel()
	r, file := newRig(t, ample, ample), bytes.Buffer{}
	for _, id := range []string{"ours", "theirs", "both", "gone", "lost", "renamed"} {
		r.store.Put(shard.Record{ID: id, Name: "n", Email: "e", Attributes: `{"` + id + `":1,"k":null}`})
	}
	r.store.Put(shard.Record{ID: "guarded", Name: "=1", Email: "'e"}, shard.Record{ID: "quoted", Name: "'=1"})
	expectCommand(t, 0, "export", []string{"--editable", "--format=csv", "--gateway", r.URL}, nil, &file, io.Discard)

	r.Must(200, "PATCH", "/api/user/theirs", `{"attributes":{"theirs":null}}`)
	r.Must(200, "PATCH", "/api/user/both", `{"email":"moved"}`)
	r.Must(204, "DELETE", "/api/user/gone", "")
	r.Must(204, "DELETE", "/api/user/lost", "")
	untouched := r.storedUser("theirs").Meta
	text := strings.NewReplacer("ours,n", "ours,", `""ours"":1,`, "", "both,n", "both,x", "lost,n", "lost,x",
		"renamed,", "other,", ",'0,", ",5,").Replace(file.String()) + "new,n,e,1,,\n"

	r.expectImport(text, "--dry-run", "update ours\n  name: \"n\" -> \"\"\n  attributes.ours: 1 -> (none)\n",
		"create new", "1 to create, 2 to change, 3 unchanged, 3 rejected")
	r.expectImport(text, "--on-conflict=skip --dry-run", "so omit --on-conflict")
	r.expectImport(text, "", "1 created, 2 changed, 3 skipped, 3 rejected", "an id cannot be edited",
		"user both was edited in the file, but its email changed", "user lost was edited in the file, but deleted")
	r.expectImport(text, "", "0 created, 0 changed, 6 skipped, 3 rejected")
	r.expectImport(strings.Replace(text, "ours,,e", "ours,,later", 1), "", "0 created, 1 changed")

	r.expectUser("ours", `"name":"","email":"later","group":0,"attributes":{"k":null}`)
	r.expectUser("both", `"name":"n","email":"moved"`)
	r.expectUser("guarded", `"name":"=1","email":"'e","group":5`)
	r.Must(404, "GET", "/api/user/gone", "")
	if r.storedUser("theirs").Meta != untouched {
		t.Error("an untouched row was written")
	}

	r.expectImport(text, "--on-conflict=replace --trust-edits", "warning: ", "3 created, 6 changed")
}

func TestLostCharactersAreNoEdit(t *testing.T) {
	t.Parallel()
	r, file := newRig(t, ample, ample), bytes.Buffer{}
	r.store.Put(shard.Record{ID: "a", Name: "Ян Ek"}, shard.Record{ID: "b", Name: "Zoë"}, shard.Record{ID: "c", Name: "Éa"},
		shard.Record{ID: "d", Name: "Jürg"})
	expectCommand(t, 0, "export", []string{"--editable", "--format=csv", "--gateway", r.URL}, nil, &file, io.Discard)

	text := strings.NewReplacer("Ян", "??", "Zoë", "Zoë?", "Éa", "Ea", "ü", "Ã¼").Replace(file.String())
	r.expectImport(text, "", "2 changed", "user a has lost characters", "user d has lost characters")
	r.expectUser("a", "Ян Ek")
}

func TestMergeChangesOnlyWhatTheFileHas(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Name: "n", Email: "e", Attributes: `{"k":{"x":1}}`})

	// Another writer gets in between the merge's read and its write.
	interfere := sync.OnceFunc(func() { r.Must(200, "PATCH", "/api/user/a", `{"email":"moved"}`) })
	proxy := r.behind(func(q *http.Request) int {
		if q.Method == http.MethodPost {
			interfere()
		}
		return 0
	})
	r.expectImport("id,group\na,7\nb,7\n", "--on-conflict=merge --gateway "+proxy, "1 changed", "user b does not exist")

	text := `{"id":"a","name":"","attributes":{"k":{"y":2}}}` + "\n" + `{"id":"b","name":"n","attributes":{"k":null}}`
	r.expectImport(text, "--on-conflict=merge --group=1", "1 created, 1 changed")
	r.expectImport(text, "--on-conflict=merge --group=1", "0 created, 0 changed, 2 skipped")
	r.expectUser("a", `"name":"n","email":"moved","group":7,"attributes":{"k":{"x":1,"y":2}}`)
}

func TestMergeTurnsNoValueIntoAText(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Attributes: `{"admin":true,"use":{"n":1},"tags":["x"],"gone":null}`})
	const flags = "--on-conflict=merge --attributes"

	r.expectImport("id,admin,attributes.use.n,tags\na,false,2,y\n", flags, "1 rejected",
		"--type admin=boolean --type use.n=number --type tags=array")
	r.expectImport("id,admin,tags,gone\na,false,,now\n", flags+" --type=admin=boolean", "1 changed")
	r.expectUser("a", `{"admin":false,"use":{"n":1},"tags":["x"],"gone":"now"}`)

	r.expectImport(`{"id":"a","admin":"no"}`, flags, "1 changed") // JSON states its types
}

func TestAdviceForAMergeRunsNoTitle(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Attributes: `{"$2a$x":1,"$(touch x)":true}`})

	// The first title is hidden, because it looks like a hash.
	r.expectImport("id,$2a$x,$(touch x)\na,2,false\n", "--on-conflict=merge --attributes",
		"texts; add --type '(hidden)' --type '$(touch x)=boolean'")
}

func TestMergeTurnsNoValueIntoAnObject(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Attributes: `{"tags":["x"],"zip":"00123"}`})
	const flags = "--on-conflict=merge --attributes"

	r.expectImport("id,attributes.tags.0\na,7\n", flags+" --type=tags.0=number", "1 rejected", "tags.0 would replace")
	r.expectImport("id,attributes.zip.x\na,y\n", flags, "1 rejected", "zip.x would replace")
	r.expectImport("id,attributes.zip.x,attributes.home.city\na,,Oslo\n", flags, "1 changed")
	r.expectUser("a", `{"tags":["x"],"zip":"00123","home":{"city":"Oslo"}}`)
}

func TestImportCountsUsersWithoutANameOrAnEmail(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	const text = "id,name,email,group\na,,a@x,1\nb,,,1\nc,Cy,c@x,1\n"

	r.expectImport(text, "", "2 users without a name, 1 without an email")
	if output := r.expectImport("id,group\nc,2\n", "--on-conflict=merge"); strings.Contains(output, "without") {
		t.Error(output)
	}
}

func TestDerivedIDsKeepPeopleApartAndTogether(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	const header, flags = "name,email,phone\n", "--group=1 --on-conflict=skip"

	r.expectImport(header+",,1\nAl,home@x,\n", flags, "2 created")
	r.expectImport(header+",,2\nBo,home@x,\n,,1\nAl,home@x,3\n", flags, "2 created, 0 changed, 2 skipped")
	r.expectImport(`{"user_id":"auth0|1","name":"Cy"}`, flags, "1 created")
	r.expectImport("id,name,email\nauth0|1,Cyrus,\n", flags, "1 skipped")

	r.store.Put(shard.Record{ID: "78ad51e7-5893-842d-88b8-022f056c5adf"}) // as a release imports the next line
	r.expectImport("\n"+`{ "name":"\u00e9", "group":7,"email":"e" }`, flags, "1 skipped")
}

func TestDoubtsAboutDerivedIDsAreNamed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	const al, moved = "name,email\nAl,al@x\n", "name,email\nAl,new@x\n"

	withoutLookups := r.behind(func(q *http.Request) int {
		if q.URL.Query().Has("id") {
			t.Error("an import into an empty cluster looks for its users")
		}
		return 0
	})
	r.expectImport(al, "--group=1 --on-conflict=merge --gateway "+withoutLookups, "1 created")

	r.expectImport(al, "--group=2 --on-conflict=merge", "1 rejected", "is like it but in group 1")
	r.expectImport("name,email,group\nAl,al@x,2\n", "--on-conflict=replace", "1 rejected", "is like it but in group 1")
	r.expectImport(al, "--group=2 --on-conflict=skip", "warning: line 2: skipped", "is like it but in group 1")
	r.expectImport(al, "--group=2 --on-conflict=replace", "1 changed", "of group 1, who is like it")
	r.expectImport(al, "--group=1 --on-conflict=replace", "1 changed")

	r.expectImport(moved, "--group=1 --on-conflict=merge", "1 rejected", "matches no user")
	r.expectImport(moved, "--group=1 --on-conflict=replace", "1 created", "warning: line 2: it has no id and matches no")
}

func TestAnEditThatIsTakenBackIsNamed(t *testing.T) {
	t.Parallel()
	r, file := newRig(t, ample, ample), bytes.Buffer{}
	r.store.Put(shard.Record{ID: "a", Name: "n", Email: "e"})
	expectCommand(t, 0, "export", []string{"--editable", "--format=csv", "--gateway", r.URL}, nil, &file, io.Discard)
	edit := func(row string) string { return strings.Replace(file.String(), "a,n,e", row, 1) }

	r.expectImport(edit("a,x,y"), "", "1 changed")
	if output := r.expectImport(edit("a,x,y"), "", "1 skipped"); strings.Contains(output, "warning") {
		t.Error(output)
	}
	r.expectImport(edit("a,n,y"), "", "1 skipped", "warning: line 2: user a keeps its name,")
	r.expectImport(edit("a,n,e"), "", "1 skipped", "warning: line 2: user a keeps its name and email,")
}

func TestImportNeverQuotesASecret(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Attributes: `{"pw":"old HUSH"}`})
	const header = "id,name,email,group,pw\n"

	for _, text := range []string{
		header + "a,n,e,1, HUSH\n", header + "b,Bj\xf6rn,e,1,HUSH\n", header + "c,n,n,e,1,HUSH\n",
		header + "d,n,e,$2b$10$HUSH,\n", "e,n,e@x,1,HUSH\n", `{"id":"f","name":"n","x":"HUSH"`,
		`{"id":"g","name":"n","x":{"y":"HUSH"}}`, `{"id":"a","name":"n","group":1,"a\"token":"HUSH"}`,
	} {
		for _, flags := range []string{"--dry-run", "--dry-run --on-conflict=merge", ""} {
			if output := r.expectImport(text, "--attributes "+flags); strings.Contains(output, "HUSH") {
				t.Errorf("%q %s: %s", text, flags, output)
			}
		}
	}
}

func TestAccidentsAreWrittenOnlyIfTrusted(t *testing.T) {
	t.Parallel()
	r, file := newRig(t, ample, ample), bytes.Buffer{}
	r.store.Put(shard.Record{ID: "a", Email: "a@x"}, shard.Record{ID: "b", Email: "b@x"}, shard.Record{ID: "c", Name: "007"},
		shard.Record{ID: "d", Name: "Di"})
	expectCommand(t, 0, "export", []string{"--editable", "--format=csv", "--gateway", r.URL}, nil, &file, io.Discard)
	text := strings.NewReplacer("a@x", "b@x", "b@x", "a@x", ",007,", ",7,", "Di", "Dina").Replace(file.String())
	const added = "e,#REF!,e@x,1,,\n"

	r.expectImport(strings.Replace(file.String(), ",Di,,", ",,Di,", 1), "", "user d has its name in place of its email")
	r.expectImport(text+added, "--dry-run", "1 to change, 0 unchanged, 4 rejected")
	r.expectImport(text+added, "", "0 created, 1 changed, 0 skipped, 4 rejected", "user a has its email mixed up",
		"user c has lost zeros", "user e has the error value", "--trust-edits")
	r.expectImport(text+added, "--first=3", "0 created, 0 changed")
	r.expectImport(text+added, "--on-conflict=replace", "1 changed, 0 skipped, 4 rejected", "user c has lost zeros")
	r.expectImport(strings.Replace(text, "\nd,", "\nf,", 1), "--on-conflict=replace", "user f has the meta.base of another")
	r.expectUser("a", "a@x")

	r.expectImport(text+added, "--trust-edits", "1 created, 3 changed, 1 skipped, 0 rejected")
	r.expectImport(text, "", "4 skipped, 0 rejected")
}
