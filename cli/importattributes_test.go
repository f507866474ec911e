package cli

import (
	"bytes"
	"encoding/json/v2"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"tandem/cli/internal/command"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// storedUser returns a user with its meta.
func (r *rig) storedUser(id string) (user api.User) {
	r.T.Helper()
	if err := json.Unmarshal([]byte(r.Must(200, "GET", "/api/user/"+id+"?include=meta", "").Body), &user); err != nil {
		r.T.Fatal(err)
	}
	return user
}

func TestAttributesAndTimesSurviveExportAndImport(t *testing.T) {
	t.Parallel()
	from := newRig(t, ample, ample)
	from.store.Put(shard.Record{ID: "old", Name: "=1"},
		shard.Record{ID: "new", Email: "e", Attributes: `{"z":1.0,"a":null,"é":"=1"}`, Created: 1700000000123, Updated: 1700000000999})

	for _, name := range []string{"a.ndjson", "a.csv", "a.xlsx"} {
		to, file, log := newRig(t, ample, ample), filepath.Join(t.TempDir(), name), bytes.Buffer{}
		expectCommand(t, 0, "export", []string{file, "--gateway", from.URL}, nil, nil, &log)
		if warned := strings.Contains(log.String(), "attributes of 1 of"); warned != (name != "a.ndjson") {
			t.Errorf("%s: %s", name, &log)
		}

		log.Reset()
		expectCommand(t, 0, "export", []string{file, "--gateway", from.URL, "--attributes", "--meta"}, nil, nil, &log)
		code := runCommand("import", []string{file, "--gateway", to.URL, "--keep-created"}, nil, nil, &log)
		if code != 0 || strings.Contains(log.String(), "warning") || strings.Contains(log.String(), "note") {
			t.Fatalf("%s: exit code %d: %s", name, code, &log)
		}
		for _, id := range []string{"old", "new"} {
			got, want := to.storedUser(id), from.storedUser(id)
			if !api.SameUser(&got, &want) || got.Meta.Created != want.Meta.Created {
				t.Errorf("%s: %+v became %+v", name, want, got)
			}
		}
	}
}

func TestImportReplacesWholeUsers(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a", Attributes: `{"stray":1,"k":{"stray":1}}`, Created: 1000},
		shard.Record{ID: "b", Attributes: `{"stray":1}`})

	text := "id;name;email;group;attributes\na;n;e;1;{\"k\":{\"v\":null}}\nb;n;e;1;\nc;n;e;1;\n"
	if _, output, _ := r.runImport(text, "--on-conflict=replace"); !strings.Contains(output, "1 created, 2 changed") {
		t.Fatal(output)
	}
	a, b := r.storedUser("a"), r.storedUser("b")
	if string(a.Attributes) != `{"k":{"v":null}}` || a.Meta.Created != wire.FormatTime(1000) || b.Attributes != nil {
		t.Errorf("found %+v and %+v", a, b)
	}
}

func TestATableReplacesOnlyTheAttributesThatItHas(t *testing.T) {
	t.Parallel()
	const stored, start = `{"role":"admin","home":{"city":"Oslo","zip":1}}`, "id,name,email,group"
	r, editable := newRig(t, ample, ample), bytes.Buffer{}
	r.store.Put(shard.Record{ID: "a", Name: "old", Email: "old", Group: 2, Attributes: stored, Created: 1000})
	expectCommand(t, 0, "export", []string{"--editable", "--format=csv", "--gateway", r.URL}, nil, &editable, io.Discard)
	base := editable.String()[strings.LastIndex(editable.String(), ","):]

	for _, c := range []struct{ text, flags, want string }{
		{start + "\na,n,,1", "", stored},
		{start + ",meta.created\na,n,,1,", "--keep-created", stored},
		{start + ",meta.base\na,n,,1" + base, "--trust-edits", stored},
		{start + ",role\na,n,,1,x", "", stored},
		{start + ",attributes\na,n,,1,", "--omit=attributes", stored},
		{`{"id":"a","name":"n","email":"","group":1,"attributes":{}}`, "--map=attributes=", stored},
		{start + ",role\na,n,,1,x", "--attributes", `{"role":"x","home":{"city":"Oslo","zip":1}}`},
		{start + ",role,age\na,n,,1,,5", "--attributes", `{"home":{"city":"Oslo","zip":1},"age":"5"}`},
		{start + ",home\na,n,,1,{}", "--attributes --type=home=json", `{"role":"admin","home":{}}`},
		{start + ",attributes.home.city\na,n,,1,Rome", "--attributes", `{"role":"admin","home":{"zip":1,"city":"Rome"}}`},
		{start + ",attributes.home.city,attributes.x.y\na,n,,1,,", "--attributes", `{"role":"admin","home":{"zip":1}}`},
		{"sub,name,email,group,role\na,n,,1,", "--from=cognito --trust-ids --map=email=email", `{"home":{"city":"Oslo","zip":1}}`},
		{start + ",attributes\na,n,,1,", "", ""},
		{`{"id":"a","name":"n","email":"","group":1}`, "", ""},
	} {
		r.expectImport(`{"id":"a","name":"old","email":"old","group":2,"attributes":`+stored+"}", "--on-conflict=replace", "1 changed")

		r.expectImport(c.text, "--on-conflict=replace "+c.flags, "1 changed")
		got, want := r.storedUser("a"), api.User{ID: "a", Name: "n", Group: 1, Attributes: []byte(c.want)}
		if !api.SameUser(&got, &want) || got.Meta.Created != wire.FormatTime(1000) {
			t.Errorf("%q %s: found %+v", c.text, c.flags, got)
		}
	}
}

// After a lost response, only a user with the same attributes and the same creation time counts as created.
func TestKeepCreatedNeverOverwrites(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	proxy, _ := r.lossyProxy("/api/user/batch")
	r.store.Put(shard.Record{ID: "taken", Name: "n", Email: "e", Attributes: `{"k":"é"}`, Created: 1000})

	line := `{"id":"ID","name":"n","email":"e","group":0,"attributes":{ "k": "\u00e9" },` +
		`"meta":{"created":"2020-01-01T01:00:00+01:00"}}` + "\n"
	text := strings.Replace(line, "ID", "taken", 1) + strings.Replace(line, "ID", "free", 1)

	_, output, rejected := r.runImport(text, "--keep-created", "--gateway", proxy)
	if !strings.Contains(output, "1 created, 0 changed, 0 skipped, 1 rejected") ||
		!strings.HasPrefix(rejected, `{"line":1,"status":409,"code":"exists","reason":"user taken already exists"`) {
		t.Errorf("%s%s", output, rejected)
	}
	if code, output, _ := r.runImport(text, "--keep-created", "--on-conflict=skip"); code != 0 ||
		!strings.Contains(output, "2 skipped") {
		t.Error(output)
	}
	taken, free := r.storedUser("taken").Meta, r.storedUser("free").Meta
	if taken.Created != wire.FormatTime(1000) || free.Created != "2020-01-01T00:00:00.000Z" {
		t.Errorf("found %+v and %+v", taken, free)
	}
}

func TestImportSaysWhatToDo(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "a"})
	const plain, full = "id,name,email,group\na,n,e,1\n", "id,name,email,group,attributes\na,n,e,1,"

	for text, want := range map[string]string{
		plain:                            "already exists; use --on-conflict",
		"id,name,email,group\na|1,n,e,1": "--map id=",
		`{"id":{"value":"a"},"name":"n","email":"e","group":1}`: "--map id=PATH",
		full + "{“role”:1}":                                     "straight quotes",
		"[{\n  \"nick\": \"a  b\"\n}]\n":                        `ignoring the fields ["nick"]`,
	} {
		if _, output, _ := r.runImport(text); !strings.Contains(output, want) || strings.Contains(output, " lose ") {
			t.Errorf("%q: want %s in %s", text, want, output)
		}
	}

	for text, loses := range map[string]bool{ada: true, plain: false, full: false} {
		_, output, _ := r.runImport(text, "--on-conflict=replace", "--dry-run")
		if strings.Contains(output, "lose any attributes") != loses {
			t.Errorf("%q: %s", text, output)
		}
	}
}

func TestRejectedLinesNameTheCauseAndLoseNothing(t *testing.T) {
	t.Setenv("TANDEM_GROUP", "1")
	r := newRig(t, ample, ample)
	const valid = `{"name":"n","email":"e","group":1}` + "\n"

	for text, want := range map[string]string{
		`{"name":"n","email":"e"}`:                         "--group N",
		valid + `{"name":"n","email":"e","group":null}`:    "--group N",
		`{"name":"n","email":"e","group":""}`:              "--group N",
		"name,email,group\nn,e,\n":                         "--group N",
		"name,email,group,attributes,role\nn,e,1,{x,admin": `"attributes":"{x","role":"admin"}`,
		"name,email,group,role,role\nn,e,1,a,b":            `\"role\":\"a\",\"role\":\"b\"`,
	} {
		if code, _, rejected := r.runImport(text, "--attributes"); code != command.Failed || !strings.Contains(rejected, want) {
			t.Errorf("%q: exit code %d, want %s in %s", text, code, want, rejected)
		}
	}

	large := "name,email,group,note\nn,e,1," + strings.Repeat("x", 16384)
	if _, output, _ := r.runImport(large, "--attributes", "--dry-run"); !strings.Contains(output, "attributes: expected at most") {
		t.Error(output)
	}
}
