package userfile

import (
	"fmt"
	"strings"
	"testing"

	"tandem/cli/userfile/systems"
)

var goodHash = "$2b$10$" + strings.Repeat("h", 53)

// accountCase is a file, a text that its transcript must have, and one that it must not.
type accountCase struct{ from, file, want, unwanted string }

func checkAccounts(t *testing.T, options Options, cases []accountCase) {
	t.Helper()
	for _, c := range cases {
		options.From, options.Group = c.from, new(int64(1))
		got := replace(transcript(t, replace(c.file, "HASH", goodHash), options), goodHash, "HASH")
		if !strings.Contains(got, c.want) || (c.unwanted != "" && strings.Contains(got, c.unwanted)) {
			t.Errorf("%.300s\nwant %s without %s in\n%s", c.file, c.want, c.unwanted, got[max(0, len(got)-2000):])
		}
	}
}

func TestOnlyAccountsAreTaken(t *testing.T) {
	const anyUser = `"group":1`
	row := func(model, more string) string {
		return fmt.Sprintf(`{"model":%q,"pk":%[1]q,"fields":{"password":"","last_login":null%s}}`+"\n", model, more)
	}
	rivals := row("a.former", "") + row("a.member", "")

	checkAccounts(t, Options{}, []accountCase{
		{"django", row("a.past", `,"history_type":"-","history_date":""`) + row("a.member", ""), `"id":"a.member"`, `:"a.past"`},
		{"django", row("auth.User", "") + row("a.mailbox", ""), `skipping the model "a.mailbox"`, `:"a.mailbox"`},
		{"django", rivals, "AUTH_USER_MODEL with --model", anyUser},
		{"django", strings.Repeat(row("a.former", ""), maxHeldUsers+1) + rivals, "so far came from the first", `:"a.member"`},
		{"django", `{"model":"a.member","pk":1,"fields":{}}` + "\n" + row("a.member", ""), "error: only some", anyUser},
		{"django", `{"model":"a.book","pk":1,"fields":{"name":"n"}}`, "error: found no accounts", anyUser},
		{"django", "id,email,password,history_date,history_type\n1,a@x,HASH,,+", "not the table of accounts", anyUser},
		{"supabase", "id,email,identity_data\n1,a@x,{}", "not the table of accounts", anyUser},
		{"supabase", "-- seed\nINSERT INTO \"auth\".\"users\" (\nid,email,\nrole,aud,\n", "this is SQL", anyUser},
		{"supabase", "id,email,bio\n1,a@x,\"I like\ninsert into t (a)\"", anyUser, "SQL"},
		{"pocketbase", `{"id":"p","email":"a@x"}`, "unlike its accounts", anyUser},
		{"supabase", "id,email\nphone,role", "unlike its accounts", anyUser},
		{"auth0", `{"_ID":{"$oid":"f"},"email":"a@x","passwordHash":"HASH"}`, `"auth0|f"`, `"id":"f"`},
		{"auth0", `{"id":"f","email":"a@x","passwordHash":"HASH"}`, "a second user", anyUser},
		{"", `{"_id":"f","email":"a@x","passwordHash":"HASH","connection":"db"}`, "error: these are Auth0's", anyUser},
	})
	checkAccounts(t, Options{Model: "a.Member"}, []accountCase{
		{"django", rivals, `"id":"a.member"`, `:"a.former"`},
		{"clerk", rivals, "--model needs --from django", anyUser},
	})
}

func TestPlaceholdersAreNoValues(t *testing.T) {
	checkAccounts(t, Options{}, []accountCase{
		{"supabase", "id,aud,email,encrypted_password,phone,first_name,last_name\na,x,null,null,NULL,null,Null",
			`"name":"Null","email":"","group":1,"attributes":{"aud":"x","last_name":"Null"}}`, ""},
		{"supabase", "id,aud,email,encrypted_password,deleted_at\na,x,c2NyYW1ibGVk,,2024-01-01", `"email":""`, ""},
		{"django", "id,email,first_name,last_name,last_login\n1,a@x,\\N,NULL,NULL", `"name":"NULL"`, "last_login"},
		{"firebase", `{"localId":"a","passwordHash":"UkVEQUNURUQ="}`, "has a placeholder", `"password"`},
		{"firebase", `{"localId":"a","passwordHash":"..."}`, "has a placeholder", `"password"`},
		{"firebase", `{"localId":"a","passwordHash":"fakeHash:salt=s:password=plain"}`, "has a placeholder", "plain"},
		{"keycloak", `{"username":"s","realmRoles":[],"email":"service-account-s@placeholder.org"}`, `"email":""`, ""},
		{"clerk", "id,last_name,primary_email_address\na,null,null", `"name":"null","email":""`, ""},
		{"kratos", `{"id":"a","schema_id":"s","traits":{},"created_at":"0001-01-01T00:00:00Z"}`, `"id":"a"`, "rejected"},
		{"pocketbase", `{"id":"a","email":"a@x","password":"$2a$10$cut"}`, "not a well-formed hash", ""},
	})
}

func TestWellFormedHashes(t *testing.T) {
	key := strings.Repeat("k", 43)
	for _, hash := range []string{goodHash, "bcrypt_sha256$" + goodHash, "pbkdf2_sha256$9$s$" + key + "=", "$md5$" + key[:32],
		"$pbkdf2-sha512$i=9,l=32$s$" + key, "argon2$argon2id$v=19$m=8,t=1,p=1$s$" + key, "$firebase-scrypt$s$" + key + key} {
		if !systems.IsWellFormed(hash) || systems.IsWellFormed(hash[:len(hash)-25]) || systems.IsWellFormed(hash+"…") {
			t.Errorf("%s is not told from its damaged forms", hash)
		}
	}
	for _, text := range []string{"", "$", "$firebase-scrypt", "$firebase-scrypt$$" + key + key, key} {
		if systems.IsWellFormed(text) {
			t.Errorf("%q passes for a hash", text)
		}
	}
}

func TestVersionsOfExports(t *testing.T) {
	commas := func(n int) string { return strings.Repeat(",", n) }
	const keycloak = `{"username":"a","credentials":[{"type":"password","algorithm":"pbkdf2","hashIterations":9,"salt":"c2E=",`

	checkAccounts(t, Options{}, []accountCase{
		{"firebase", "a,a@x,true" + commas(46) + "y" + commas(4), `"yahooId":"y"`, "more values"},
		{"firebase", "a,a@x,true" + commas(23) + "+1", `"phoneNumber":"+1"`, ""},
		{"pocketbase", `{"id":"a","tokenKey":"k","created":"2022-05-01 01:10:00.000"}`, "2022-05-01T01:10:00.000Z", ""},
		{"keycloak", keycloak + `"hashedSaltedValue":"a2V5"}]}`, `"password":"$pbkdf2-sha1$i=9,l=3$c2E$a2V5"`, ""},
		{"keycloak", keycloak + `"value":"plain"}]}`, "expected a hashed password", "plain"},
		{"django", `{"model":"auth.user","fields":{"username":"mo"}}`, `{"id":"mo","name":"","email":"","group":1,` +
			`"attributes":{"model":"auth.user","username":"mo"}}`, ""},
		{"cognito", `{"Username":"a","UserStatus":"","UserAttributes":[{"Name":"name","Value":"Mo"}]}`, `"name":"Mo"`, ""},
		{"clerk", `{"id":"a","email_addresses":"a@x|b@x"}`, `"a@x","group":1,"attributes":{"email_addresses":"a@x|b@x"}`, ""},
		{"clerk", `{"id":"a","primary_email_address_id":"2","email_addresses":[{"id":"1","email_address":"a@x"},` +
			`{"id":"2","email_address":"b@x"}]}`, `"email":"b@x"`, ""},
	})
}

func TestSurprisesGetNotes(t *testing.T) {
	checkAccounts(t, Options{}, []accountCase{
		{"django", "id,email,last_name,called\n1,a@x,Ek,Mo", "1 of 1 accounts lack a full name", ""},
		{"django", "id,email,first_name,last_name\n1,a@x,Mo,Ek\n2,b@x,Al,", `"name":"Al"`, "name="},
		{"auth0", `{"user_id":"sms|1","name":"a@x","email":"a@x","user_metadata":{"full_name":"Mo"}}`,
			"--map name=PATH", "password="},
		{"kratos", `{"id":"a","schema_id":"s","traits":{"login":"a@x"}}`, "--map email=PATH", ""},
		{"supabase", "id,email,pw\n1,a@x,HASH", "--map password=PATH", ""},
		{"django", "id,email\n1,a@x\n2,b@x\n1,c@x", "line 4 has the id of line 2", ""},
	})
	checkAccounts(t, Options{Map: []string{"password=pw", "name="}}, []accountCase{
		{"supabase", "id,email,pw\n1,a@x,HASH", `"attributes":{"password":"HASH"}`, "lack"},
		{"cognito", "sub,email,pw\n1,a@x,HASH", "error: --map", "HASH"},
	})
}

func TestBlocksHaveOneAttribute(t *testing.T) {
	for _, c := range []struct{ from, title, blocked, free, want string }{
		{"auth0", "blocked", "true", "false", "true"},
		{"firebase", "disabled", `"TRUE"`, `""`, "true"},
		{"keycloak", "enabled", "false", "true", "true"},
		{"cognito", "Enabled", "false", `"True"`, "true"},
		{"clerk", "banned", "true", "false", "true"},
		{"clerk", "locked", "true", "false", "true"},
		{"clerk", "locked", `true,"lockout_expires_in_seconds":60`, "null", `"2`},
		{"kratos", "state", `"inactive"`, `"active"`, "true"},
		{"django", "is_active", "0", `"t"`, "true"},
		{"supabase", "banned_until", `"2021-01-01 02:00:00+02"`, "null", `"2021-01-01T00:00:00.000Z"`},
		{"supabase", "banned_until", `"infinity"`, `"0001-01-01T00:00:00Z"`, "true"},
		{"supabase", "deleted_at", `"2022-01-01","banned_until":"2021-01-01"`, "null", "true"},
	} {
		start := fmt.Sprintf(`{"k":"a@x",%q:`, c.title)
		checkAccounts(t, Options{Map: []string{"id=k", "email=k"}}, []accountCase{
			{c.from, start + c.blocked + "}", `,"login_blocked":` + c.want, ""},
			{c.from, start + c.free + "}", `"` + c.title + `":`, "login_blocked"},
		})
	}
}

// The ids are those of release 00331e70, which found other names and emails in these accounts.
func TestBetterPresetsDeriveTheSameIDs(t *testing.T) {
	checkAccounts(t, Options{Map: []string{"id="}}, []accountCase{
		{"clerk", `{"first_name":"Mo","email_addresses":"a@x|b@x"}`, "b0eda885-e738-882a-a1e1-909ad7a3648c", ""},
		{"kratos", `{"traits":{"email":"a@x","firstName":"Mo"}}`, "2014d02d-7f37-865c-8106-4ca66372e760", ""},
		{"supabase", "aud,email,encrypted_password,phone\nx,null,null,1", "468f24d8-7e73-800f-810d-02ee134730e8", ""},
	})
}
