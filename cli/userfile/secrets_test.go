package userfile

import (
	"strings"
	"testing"

	"tandem/cli/userfile/members"
)

func expectSecret(t *testing.T, title, value string, want bool) {
	t.Helper()
	object := members.Object([]members.Member{{Name: title, Value: members.Quote(value)}})
	var scanner members.Scanner
	for range 2 { // the second time, the name is known
		if got := members.Secrets(&scanner, object) != nil; got != want {
			t.Errorf("%s: got %v", object, got)
		}
	}
}

func TestTitlesOfSecrets(t *testing.T) {
	for _, title := range []string{"Password [Required]", "Initial password [passwordProfile] Required", "password_plain",
		"API key (live)", "clientSecret", "remember_digest", "Password (required)", "Password *", "Password Hash", "API-KEY",
		"userPw", "PIN2", "2FA code", "Passwort", "Senha", "senhaHash", "Mot de passe", "mot_de_passe", "Contraseña",
		"contrasen\u0303a", "Lösenord", "Hasło", "ŞIFRE", "Пароль", "登录密码", "Mật khẩu", "SecurityStamp", "session_id",
		"PHPSESSID", "magic_link", "resetUrl", "confirm_email_hash", "credentials", "PIN Code", "pin_number"} {
		expectSecret(t, title, "text", true)
	}
	for _, title := range []string{"prefer_digests", "secretary", "email_digest", "password_changed_at", "secretCreatedAt",
		"Change Password at Next Sign-In", "avatar_hash", "Bus pass", "has_api_key", "token_count", "resenha", "passport",
		"compass", "bypass", "Password Manager", "public_key", "value", "email_hash", "course_session_id", "login_url"} {
		expectSecret(t, title, "text", false)
	}
	expectSecret(t, "otp", "FALSE", false)
	expectSecret(t, "user_token", "k", true)
	expectSecret(t, "is_token", "more than a flag", true)
}

func TestFlagsAndCountsAreNoSecrets(t *testing.T) {
	for _, cell := range strings.Fields("must_change_password=1 must_change_password=NULL change_password=0 otp=1 " +
		"forgot_password=no send_password=N reset_password=t magic_link=Yes tokens=120 API_KEYS=2 session_id=17") {
		title, value, _ := strings.Cut(cell, "=")
		expectSecret(t, title, value, false)
	}
	for _, cell := range strings.Fields("pin=0 pin=12 password=1 Senha=no user_pin=12 reset_code=1234 pins=1234 token=120 " +
		"change_password=hunter2 backup_codes=12345678 tokens=1234567890123456") {
		title, value, _ := strings.Cut(cell, "=")
		expectSecret(t, title, value, true)
	}
}

func TestValuesThatAreSecrets(t *testing.T) {
	key := strings.Repeat("aB3/", 16)
	for _, value := range []string{goodHash, "old: " + goodHash, "{bcrypt}" + goodHash, "$6$salt$" + key, "$P$" + key,
		"$y$j9T$" + key, "argon2$argon2id$v=19$" + key, "sha1$salt$" + key, "pbkdf2:sha256:600000$salt$" + key,
		"scrypt:32768:8:1$salt$" + key, "SCRAM-SHA-256$4096:" + key, "{SSHA}" + key, "AQAAAAIAAYag" + key,
		"*" + strings.Repeat("A1", 20), "-----BEGIN EC PRIVATE KEY-----\n" + key, "otpauth://totp/a?secret=" + key,
		"{PKCS5S2}" + key, ":pbkdf2:sha512:30000:64:" + key, "pbkdf2:sha1:1000:" + key, ":B:1f:" + strings.Repeat("a1", 16)} {
		expectSecret(t, "x", value, true)
	}
	for _, value := range []string{"$5", "$5 to $10 for each of the first twenty", "US$100", "{base}/" + key, "*", key,
		"-----BEGIN PUBLIC KEY-----\n" + key, "[draft", `{"a":"b"}`, ":smile:", "sha256:" + key} {
		expectSecret(t, "x", value, false)
	}
}

func TestSecretsAreFoundWhereverTheyAre(t *testing.T) {
	user := func(more string) string { return `{"id":"a","name":"n",` + more + "}" }

	for text, want := range map[string]string{
		user(`"a":[{"apiKey":"k"}]`):                                                 "a.0.apiKey",
		user(`"attributes":{"password":"p","b":1}`):                                  "password",
		user(`"pin":730155,"pass":123456,"tokens":5000,"pw":"","otp":1`):             "pin pass",
		user(`"earlier":["x","` + goodHash + `"]`):                                   "earlier.1",
		user(`"a":[{"Name":"city","Value":"x"},{"Name":"api_key","Value":"k"}]`):     "a.1.Value",
		user(`"a":[{"name":"api_key"},{"value":"x"}]`):                               "",
		user(`"b":1,"meta":{"private":["b","c"]}`):                                   "b c",
		user(`"meta":{"private":true}`):                                              "",
		user(`"token":"k","meta":{"private":["kept"]},"kept":{"password":"public"}`): "token",
		"name,email,data\nn,e,\"{\"\"a\"\":{\"\"token\"\":\"\"k\"\"}}\"":             "data.a.token",
		"name,email,attributes.a.secret,META.PRIVATE\nn,e,s,[\"b\"]":                 "b a.secret",
	} {
		got := readText(t, text, Options{Attributes: true, Public: []string{"Kept"}, Group: new(int64(1)),
			AllowClearPasswords: true})
		if len(got.users) != 1 || strings.Join(got.secrets, " ") != want {
			t.Errorf("%s: got %+v, want the secrets %q", text, got, want)
		}
	}

	checkAccounts(t, Options{}, []accountCase{
		{"", "name,email\nn,HASH", "rejected 2: email: this is a password hash", "HASH"},
		{"", "name,email,meta.private\nn,e,pin", "rejected 2: meta.private: expected", ""},
	})
}

func TestClearPasswordsNeedConsent(t *testing.T) {
	read := func(more string, options Options) result {
		options.Attributes, options.Group = true, new(int64(1))
		return readText(t, `{"id":"a","name":"n",`+replace(more, "HASH", goodHash)+"}", options)
	}

	for _, more := range []string{`"password":"HUSH"`, `"Mot de passe":"HUSH"`, `"user_pass":"HUSH"`, `"pw":123456`,
		`"Password (one-time)":"HUSH"`, `"reset_password":"HUSH"`, `"password_hash":"5f4dcc3b5aa765d61d8327deb882cf99"`,
		`"attributes":{"密码":"HUSH"}`, `"password":"HUSH","meta":{"private":["password"]}`, `"x":"{noop}HUSH"`,
		`"credentials":{"password":{"value":"HUSH"}}`, `"a":[{"type":"password","value":"HUSH"}]`,
		`"passwords":["HASH","HUSH"]`, `"credentials":"{\"old\":\"HASH\",\"senha\":\"HUSH\"}"`, `"password":"{HUSH"`,
	} {
		got := read(more, Options{Public: []string{"password"}, Private: []string{"pw"}})
		if got.users != nil || !strings.Contains(got.said, "--allow-clear-passwords") || strings.Contains(got.said, "HUSH") {
			t.Errorf("%s: got %+v", more, got)
		}
		if got := read(more, Options{AllowClearPasswords: true}); got.users == nil || got.secrets == nil {
			t.Errorf("%s, with consent: got %+v", more, got)
		}
	}

	for _, more := range []string{`"password":"HASH"`, `"password":""`, `"password":"NULL"`, `"password":"\\N"`,
		`"password":"********"`, `"password":"!` + strings.Repeat("r", 40) + `"`, `"password_hint":"my cat"`,
		`"password_salt":"c2E="`, `"password_changed":"today"`, `"reset_password":"no"`, `"pin":"411001"`, `"Bus pass":"gold"`,
		`"password":{"hash":"HASH","algorithm":"bcrypt"}`, `"password":"{\"hash\":\"HASH\"}"`, `"login":"password"`,
	} {
		if got := read(more, Options{}); got.users == nil {
			t.Errorf("%s: %s", more, got.said)
		}
	}

	const refused = "not recognizably hashed"
	checkAccounts(t, Options{}, []accountCase{
		{"django", "id,email,password\n1,a@x,HUSH", refused, "HUSH"},
		{"auth0", `{"_id":"f","connection":"db","passwordHash":"HUSH"}`, refused, "HUSH"},
		{"firebase", `{"localId":"a","passwordHash":"HUSH-HUSH-HUSH","salt":"c2FsdHNhbHQ="}`, refused, "HUSH"},
		{"kratos", `{"id":"a","schema_id":"s","traits":{},"credentials":{"password":{"config":{"password":"HUSH"}}}}`,
			refused, "HUSH"},
	})
	checkAccounts(t, Options{Omit: []string{"password"}}, []accountCase{
		{"keycloak", `{"username":"a","credentials":[{"type":"password","value":"HUSH"}]}`, "--omit credentials", "HUSH"},
	})
}

func TestOnlyAnAmbiguousTitleCanBeDeclaredPublic(t *testing.T) {
	for title, isAmbiguous := range map[string]bool{"userpass": true, "upass": true, "pword": true, "pswd": true,
		"psw": true, "clave": true, "pass": true, "PWD": true, "Password Game": true,
		"password": false, "Password (old)": false, "password_plain": false, "user_passwd": false, "Contraseña": false,
	} {
		text, options := "name,email,"+title+"\nn,e,MX-12", Options{Attributes: true, Group: new(int64(1))}
		if got := readText(t, text, options); got.users != nil || strings.Contains(got.said, "--public") != isAmbiguous {
			t.Errorf("%s: got %+v", title, got)
		}
		options.Public = []string{title}
		if got := readText(t, text, options); (got.users != nil) != isAmbiguous || got.secrets != nil {
			t.Errorf("%s, as public: got %+v", title, got)
		}
	}
}

func TestASecretGetsAKeyThatCanBePrivate(t *testing.T) {
	checkAccounts(t, Options{Attributes: true, Private: []string{"tax no.", "typo"}}, []accountCase{
		{"", "name,email,Password Hash\nn,e,HASH", `{"password_hash":"HASH"}`, ""},
		{"", "name,email,Tax No.\nn,e,12", `"Tax No." as the attribute tax_no`, `"tax no." had no effect`},
		{"", "name,email,Reset Password\nn,e,yes", `{"Reset Password":"yes"}`, ""},
		{"", "name,email,Old Hash,old_hash\nn,e,HASH,", `"typo" had no effect`, "rejected"},
		{"", `{"name":"n","attributes":{"Old Hash":"HASH"}}`, `{"Old Hash":"HASH"}`, ""},
	})
}
