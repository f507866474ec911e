package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestMoveIn imports Auth0's users and their hashes, and then does all that must neither show nor erase a password.
func TestMoveIn(t *testing.T) {
	t.Parallel()
	c, file := startTest(t, 3), filepath.Join(t.TempDir(), "users")
	load := func(code int, text, flags, says string) {
		t.Helper()
		succeed(t, os.WriteFile(file, []byte(text), 0o600))
		args := append([]string{"import", file, "--rejected", file + ".rejected", "--allow-clear-passwords"},
			strings.Fields(flags)...)
		if said := c.tandemSays(code, args, says); strings.Contains(said, "HUSH") {
			t.Errorf("%s quotes a secret:\n%s", flags, said)
		}
	}
	export := func(flags ...string) string {
		c.mustTandem(append([]string{"export", file}, flags...)...)
		text, _ := os.ReadFile(file)
		return string(text)
	}
	expect := func(parts ...string) {
		t.Helper()
		if public, whole := export(), export("--private"); strings.Contains(public, "HUSH") || !containsAll(whole, parts) {
			t.Fatalf("got %s and, with --private, %s; want %q", public, whole, parts)
		}
	}

	const from, merge = "--from=auth0 --group=1", " --on-conflict=merge"
	const user = `{"user_id":"auth0|f1","name":"Mo","email":"mo@x","created_at":"2020-01-01T00:00:00Z",` +
		`"app_metadata":{"admin":true},"identities":[{"access_token":"HUSH"}]}`
	const hash = `{"_id":{"$oid":"f1"},"email":"old@x","connection":"db","passwordHash":"HUSH1"}`
	later := strings.Replace(user, `"admin":true`, "", 1)

	load(1, hash, from, "import that user first")
	load(0, user, from, "1 created")
	load(0, hash, from, "1 changed")
	load(0, strings.Replace(hash, `"connection":"db",`, "", 1), from, "0 created, 0 changed, 1 skipped")
	load(0, `{"_id":{"$oid":"f1"}}`, from, "0 created")
	load(0, strings.Replace(hash, "HUSH1", "HUSH0", 1), from, "keeps the other password")
	load(0, strings.Replace(hash, "HUSH1", "", 1), from+" --on-conflict=skip", "1 skipped")
	load(1, later, from, "already exists")
	load(0, user+"\n"+hash, from+merge, "0 created, 0 changed, 2 skipped")
	load(1, strings.Replace(user, "2020", "2021", 1), from+merge, "may be another person")
	load(0, later, from+merge, "1 changed")
	expect(`"name":"Mo","email":"mo@x"`, `"app_metadata":{}`, `"password":"HUSH1"`)

	load(0, later+"\n"+hash, from+" --on-conflict=replace", "1 changed, 1 skipped")
	load(0, export(), "--on-conflict=replace", "1 changed")
	load(0, strings.Replace(export("--editable", "--format=csv"), "app_metadata", "app", 1), "", "1 changed")
	expect(`"app":{}`, `"password":"HUSH1"`, `"access_token":"HUSH"`)

	whole := export("--private")
	load(0, "\n"+whole, "--first=2", "1 created") // a resumed import recognizes its own user
	for _, mode := range []string{"merge", "replace"} {
		changed := strings.Replace(whole, "HUSH1", "HUSH "+mode, 1)
		load(0, changed, "--dry-run --on-conflict="+mode, "password")
		load(0, changed, "--on-conflict="+mode, "1 changed")
		expect(`"password":"HUSH ` + mode)

		load(0, "id,name,password\n7,Al,HUSH", "--from=django --group=1"+merge, "0 rejected")
		load(0, "id,name,password\n7,Al,!unusable", "--from=django --group=1 --on-conflict="+mode, "1 changed")
		expect(`{"id":"7","name":"Al","email":"","group":1,"meta"`)
	}

	const last = "--from=firebase --group=2 --on-conflict=replace"
	const bare = `{"localId":"a","email":"a@x","createdAt":"1600000000000"}`
	other := "\n" + `{"localId":"b","email":"b@x","passwordHash":"HUSH"}`
	load(0, strings.Replace(bare, "}", `,"disabled":true,"passwordHash":"HUSH"}`, 1), "--from=firebase --group=1", "1 created")
	load(1, strings.Replace(bare, "16", "17", 1)+other, last, "may be another person")
	load(1, bare, last, "export it with the hashes")
	load(0, bare, last+" --omit=password", "1 changed")
	expect(`"a@x","group":1,"attributes":{"password":`)
	load(0, bare+other, last+" --dry-run", "attributes.password")
	load(0, bare+other, last, "2 changed")
	expect(`"a@x","group":1,"meta"`, `"b@x","group":2,"attributes":{"password":`)

	good := "$2b$10$HUSH" + strings.Repeat("h", 49)
	const linked = `{"user_id":"github|7","email":"al@x","blocked":true,` +
		`"identities":[{"provider":"github","user_id":7},{"provider":"auth0","user_id":"f2"}]}`
	linkedHash := func(hash string) string { return `{"_id":"f2","connection":"db","passwordHash":"` + hash + `"}` }
	load(0, linked, from+" --dry-run", "email:    1 of 1, from email")
	load(0, linked, from+" --output=json", `"id":{"user_id":1},"name":{},"email":{"email":1},"password":{},"blocked":1`)
	load(0, linkedHash(good), from, "0 created, 1 changed")
	for _, mode := range []string{"merge", "replace"} {
		load(0, linkedHash(good[:30]), from+" --on-conflict="+mode, "keeps its password")
		load(0, linkedHash("[REDACTED]"), from+" --on-conflict="+mode, "has a placeholder")
	}
	expect(`"login_blocked":true,"password":"` + good)
	load(0, strings.Replace(linked, "true", "false", 1), from+merge, "1 changed")
	expect(`"f2"}],"password":"` + good)

	const own = "id,email,login_key,has_api_key,old token\n8,d@x,,t,\n9,e@x,HUSH,t,x"
	load(2, own, "--from=django --group=1", `may have a secret in "login_key"`)
	load(0, strings.Replace(own, "old token", "old_token", 1), "--from=django --group=1 --private=login_key,old_token", "2 created")
	expect(`"login_key":"HUSH"`)
	if !strings.Contains(export(), "has_api_key") {
		t.Error("a flag has become private")
	}

	load(1, "id,email\n9,other@x", "--from=django --group=1"+merge, "may be another person")
	load(0, "id,email\n9,other@x", "--from=django --group=1 --trust-ids"+merge, "1 changed")

	const locked = `{"id":"c","primary_email_address":"c@x","locked":true,"lockout_expires_in_seconds":60}`
	load(0, locked, "--from=clerk --group=1", "1 created")
	load(0, locked, "--from=clerk --group=1"+merge, "1 skipped")
	load(0, strings.Replace(locked, "60", "90", 1), "--from=clerk --group=1"+merge, "1 changed")
}
