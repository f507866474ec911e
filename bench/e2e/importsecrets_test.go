package e2e

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/wire/api"
)

// importArgs returns the command that imports a text. Its last argument is the file of rejected lines.
func (c *testCluster) importArgs(text, flags string) []string {
	file := filepath.Join(c.t.TempDir(), "users")
	succeed(c.t, os.WriteFile(file, []byte(text), 0o600))

	return slices.Concat([]string{"import", file, "--group=1"}, strings.Fields(flags), []string{"--rejected", file + ".rejected"})
}

// importText imports a text, and expects an exit code and that neither the output nor any reader shows HUSH.
func (c *testCluster) importText(code int, text, flags string, says ...string) (rejected string) {
	c.t.Helper()
	args := c.importArgs(text, flags)
	if said := c.tandemSays(code, args, says...) + c.mustTandem("export"); strings.Contains(said, "HUSH") {
		c.t.Fatalf("%.200q %s: a secret is public:\n%.2000s", text, flags, said)
	}
	saved, _ := os.ReadFile(args[len(args)-1])

	return string(saved)
}

func (c *testCluster) expectPrivate(keys ...string) {
	c.t.Helper()
	if got := strings.Fields(c.mustTandem("private", "list")); !slices.Equal(got, keys) {
		c.t.Fatalf("the private attributes are %q, want %q", got, keys)
	}
}

func TestImportPublishesNoSecret(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	row := func(id, titles, cells string) string {
		return "id,name,email," + titles + "\n" + id + ",n,e@x," + cells + "\n"
	}

	const hash = "$2b$10$HUSH"

	// What stops an import, or stores nobody, marks nothing.
	c.importText(0, row("a", "senha", hash), "--attributes --dry-run", "will make these attributes private for all users: senha")
	for _, mode := range []string{"--dry-run", "--on-conflict=fail", "--on-conflict=merge", "--on-conflict=replace"} {
		c.importText(2, row("a", "senha,API Key", hash+",HUSH"), "--attributes "+mode, "--private 'API Key'", "--public 'API Key'")
		rejected := c.importText(1, row("a", "senha", "HUSH"), "--attributes --private=senha "+mode, "--allow-clear-passwords")
		if strings.Contains(rejected, "HUSH") {
			t.Errorf("a clear password was saved: %s", rejected)
		}
		c.importText(1, row("a/", "senha", hash), "--attributes "+mode, "1 rejected")
	}
	c.importText(2, `{"id":"a","name":"n","address":{"pin":"411001"}}`, "--attributes", "nothing imported", "--private address")
	c.importText(1, "id,senha\nnobody,"+hash, "--attributes --on-conflict=merge", "does not exist")
	c.importText(1, row("first", "senha", "")+row("first", "senha", hash), "--attributes", "1 created", "already exists")
	c.mustTandem("user", "delete", "first")
	many := "token0"
	for i := range 32 {
		many += fmt.Sprintf(",token%d", i+1)
	}
	c.importText(2, row("a", many, strings.Repeat(hash+",", 32)+hash), "--attributes", "at most 32")

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.plan.HTTP})
	noAdmin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Method == http.MethodPut {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, q)
	}))
	defer noAdmin.Close()
	c.importText(2, row("a", "Senha *", hash), "--attributes --gateway="+noAdmin.URL, "tandem private add senha", "--omit 'Senha *'")
	c.expectPrivate()

	// What readers have, they keep.
	c.importText(0, row("a", "pin,a.token", "PUB,PUB"), "--attributes --public=pin,a.token", "1 created")
	c.importText(2, row("b", "pin", "HUSH"), "--attributes --private=pin", "stored users have it")
	c.importText(2, row("a", "pin", "HUSH"), "--attributes --private=pin --on-conflict=merge", "stored users have it")
	c.importText(0, row("a", "pin", "HUSH"), "--attributes --on-conflict=skip", "1 skipped")
	c.importText(0, c.mustTandem("export"), "--on-conflict=replace", "1 changed")
	c.importText(0, strings.Replace(c.mustTandem("export", "--editable", "--format=csv"), ",n,", ",m,", 1), "", "1 changed")
	c.expectPrivate()

	c.importText(0, row("b", "senha", "HUSH"), "--attributes --allow-clear-passwords", "made these attributes private for all users: senha")
	c.importText(0, row("c", "senha", hash), "--attributes --gateway="+noAdmin.URL, "1 created")
	c.importText(0, `{"id":"a","attributes":{"app":{"key":"`+hash+`"}}}`, "--on-conflict=merge", `app (for its "key")`)
	c.importText(0, `{"id":"c","attributes":{"app":{"apiKey":"HUSH"}}}`, "--on-conflict=merge", "1 changed")
	c.importText(0, "sub,email,custom:api_key\nd,d@x,HUSH", "--from=cognito --private=custom:api_key", "1 created")

	var late strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&late, "u%d,n,e@x,\n", i)
	}
	c.importText(0, "id,name,email,old\n"+late.String()+"z,n,e@x,$2b$10$HUSH\n", "--attributes", "3001 created")
	c.expectPrivate("app", "custom:api_key", "old", "senha")
}

func TestAPrivateExportStaysPrivate(t *testing.T) {
	t.Parallel()
	c, dir := startTest(t, 3), t.TempDir()
	c.mustTandem("private", "add", "=mood")
	c.importText(0, `{"id":"a","name":"n","attributes":{"=mood":"HUSH","city":"Oslo"}}`, "")
	want := c.mustTandem("export", "--private")

	var files []string
	for _, name := range []string{"a.ndjson", "a.json", "a.csv", "a.tsv.gz", "a.xlsx"} {
		files = append(files, filepath.Join(dir, name))
		format := strings.Split(name, ".")[1]
		c.mustTandem("export", "--private", "--meta", "--format", format, files[len(files)-1])
	}
	rescued := ""
	for i := range c.plan.Nodes { // two of them have the user
		c.kill(i)
	}
	for i, data := range c.dataDirs() {
		file := filepath.Join(dir, fmt.Sprint("node-", i))
		nodeCommand(t, []string{"export", data, file}, 0)
		if info, _ := os.Stat(file); info.Size() > 0 {
			rescued = file
		}
	}

	other := startTest(t, 3)
	for i, file := range append(files, rescued) {
		text, err := os.ReadFile(file)
		succeed(t, err)
		other.importText(0, string(text), []string{"--attributes", "--omit=meta,meta.private"}[i%2], "1 created")
		if got := other.mustTandem("export", "--private"); got != want {
			t.Errorf("%s: got %s, want %s", file, got, want)
		}
		other.mustTandem("user", "delete", "a")
		other.mustTandem("private", "remove", "=mood")
	}
}

func TestImportRejectsErasedUsers(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	files := []struct{ text, flags string }{
		{"id,name,email\nada,HUSH,HUSH@x", ""},
		{`{"name":"Derived","email":"HUSH@derived"}`, ""},
		{`{"name":"Matched","email":"HUSH@matched"}`, "--match=email"},
		{"name,email\nn,HUSH@mapped", "--map=id=email"},
	}
	for _, file := range files {
		c.mustTandem(c.importArgs(file.text, file.flags)...)
	}
	for line := range strings.Lines(c.mustTandem("export")) {
		var user api.User
		succeed(t, json.Unmarshal([]byte(line), &user))
		c.eventually(http.StatusNoContent, "PUT", api.ErasuresPath+"/"+user.ID, "")
	}

	for _, file := range files[:3] {
		for _, mode := range []string{"", "--dry-run", "--on-conflict=skip", "--on-conflict=merge", "--on-conflict=replace",
			"--match=email", "--match=email --dry-run"} {
			if rejected := c.importText(1, file.text, mode, "--allow-erased", "1 rejected"); strings.Contains(rejected, "HUSH") {
				t.Errorf("%s: the values of an erased user were saved: %s", mode, rejected)
			}
		}
	}
	c.tandemSays(1, c.importArgs(files[3].text, files[3].flags), "--allow-erased")

	c.putWhole("again", "HUSH@matched", 1, "") // that person has signed up again
	c.mustTandem(c.importArgs(files[2].text, "--match=email")...)
	c.mustTandem(c.importArgs(files[0].text, "--allow-erased")...)
	c.eventually(http.StatusOK, "GET", "/api/user/ada", "")
}
