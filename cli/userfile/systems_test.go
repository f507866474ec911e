package userfile

import (
	"encoding/json/v2"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

// transcript returns the users of a file as JSON, followed by the notes and rejections.
func transcript(t *testing.T, file string, options Options) string {
	got := readText(t, file, options)
	var text []byte
	for _, user := range got.users {
		line, _ := json.Marshal(user)
		text = append(append(text, line...), '\n')
	}
	return string(text) + got.said
}

func TestEachSystem(t *testing.T) {
	const auth0ID = "468127a9-c3d7-5c73-b9cb-f173bab2e4bf" // Python's uuid5(NAMESPACE_URL, "auth0|u1")
	keycloak := func(method string) string {
		return `{"realm":"r","users":[{"id":"u1","username":"mo","firstName":"Mo","lastName":"Ek","email":"mo@x",` +
			`"createdTimestamp":1600000000000,"credentials":[{"type":"otp"},{"type":"password",` +
			`"secretData":"{\"value\":\"SECRETs=\",\"salt\":\"c2E=\"}","credentialData":"` + replace(method, "'", `\"`) + `"}]}]}`
	}

	for _, c := range []struct{ from, file, attributes string }{
		{"auth0", `{"user_id":"auth0|u1","given_name":"Mo","family_name":"Ek","email":"mo@x","created_at":"TIME",` +
			`"identities":[{"access_token":"SECRET"}]}`, `"identities":[{"access_token":"SECRET"}]}`},
		{"auth0", "Id,Name,Email,Created At,blocked\n'auth0|u1,'Mo Ek,'mo@x,TIME,false", `{"Id":"auth0|u1","blocked":false}`},
		{"firebase", `{"users":[{"localId":"u1","displayName":"Mo Ek","email":"mo@x","createdAt":"1600000000000",` +
			`"passwordHash":"SECRET","salt":"c2E=","customAttributes":"{\"a\":1}"}]}`,
			`{"customAttributes":{"a":1},"password":"$firebase-scrypt$c2E=$SECRET"}`},
		{"firebase", "u1,mo@x,true,SECRET,c2E=,Mo Ek" + strings.Repeat(",", 18) + "1600000000000,,,,,",
			`{"emailVerified":true,"password":"$firebase-scrypt$c2E=$SECRET"}`},
		{"keycloak", keycloak("{'algorithm':'pbkdf2','hashIterations':9}"), `"password":"$pbkdf2-sha1$i=9,l=5$c2E$SECRETs"}`},
		{"keycloak", keycloak("{'algorithm':'argon2','hashIterations':5,'additionalParameters':{'type':['id']," +
			"'version':['1.3'],'memory':['64'],'parallelism':['1']}}"), `"password":"$argon2id$v=19$m=64,t=5,p=1$c2E$SECRETs"}`},
		{"cognito", `{"Users":[{"Username":"mo","UserStatus":"CONFIRMED","UserCreateDate":1600000000.0,"Attributes":[` +
			`{"Name":"email","Value":"mo@x"},{"Name":"name","Value":"Mo Ek"},{"Name":"sub","Value":"u1"},` +
			`{"Name":"email_verified","Value":"false"}]}]}`, `{"Username":"mo","UserStatus":"CONFIRMED","email_verified":false}`},
		{"supabase", "id;email;encrypted_password;raw_user_meta_data;created_at;is_anonymous;Recovery Token\n" +
			`u1;mo@x;SECRET;{"name": "Mo Ek"};2020-09-13 12:26:40+00;f;SECRET`,
			`{"raw_user_meta_data":{"name":"Mo Ek"},"is_anonymous":false,"recovery_token":"SECRET","password":"SECRET"}`},
		{"clerk", "id,first_name,last_name,primary_email_address,password_digest,password_hasher,created_at\n" +
			"u1,Mo,Ek,mo@x,SECRET,md5,TIME", `{"first_name":"Mo","last_name":"Ek","password":"$md5$SECRET"}`},
		{"clerk", "id,first_name,last_name,primary_email_address,created_at,private_metadata,banned,backup_codes\n" +
			`u1,Mo,Ek,mo@x,TIME,{"token":"SECRET"},false,SECRET`,
			`"private_metadata":{"token":"SECRET"},"banned":false,"backup_codes":"SECRET"}`},
		{"kratos", `{"identities":[{"id":"u1","schema_id":"s","traits":{"email":"mo@x","name":{"first":"Mo","last":"Ek"}},` +
			`"created_at":"TIME","credentials":{"password":{"config":{"hashed_password":"SECRET"}}}}]}`, `,"password":"SECRET"}`},
		{"django", `[{"model":"auth.group","pk":1,"fields":{"name":"g"}},{"model":"shop.buyer","pk":"u1","fields":{` +
			`"password":"SECRET","name":"Mo Ek","email":"mo@x","date_joined":"TIME"}}]`, `{"model":"shop.buyer","password":"SECRET"}`},
		{"django", "id,password,first_name,last_name,email,date_joined,is_active\nu1,!SECRET,Mo,Ek,mo@x,2020-09-13 12:26:40,0",
			`{"first_name":"Mo","last_name":"Ek","is_active":false,"login_blocked":true}`},
		{"pocketbase", `[{"id":"u1","name":"Mo Ek","email":"mo@x","created":"2020-09-13 12:26:40.000Z","verified":0,` +
			`"meta":{"a":1},"password":"SECRET","tokenKey":""}]`, `{"verified":false,"meta":{"a":1},"password":"SECRET"}`},
	} {
		file, options := replace(c.file, "TIME", "2020-09-13T12:26:40Z"), Options{Group: new(int64(1))}
		if said := readText(t, file, options).said; !strings.Contains(said, "--from "+c.from) || strings.Contains(said, "SECRET") {
			t.Errorf("%s without --from: %s", c.from, said)
		}

		options.From, options.AllowClearPasswords = c.from, true
		got := transcript(t, file, options)
		user, said, _ := strings.Cut(replace(got, auth0ID, "u1"), "\n")
		if !strings.HasPrefix(user, `{"id":"u1","name":"Mo Ek","email":"mo@x","group":1,`) ||
			!strings.HasSuffix(user, c.attributes+`,"meta":{"created":"2020-09-13T12:26:40.000Z"}}`) ||
			strings.Contains(strings.ToLower(said), "secret") || strings.Contains(said, "rejected") {
			t.Errorf("%s: %s", c.from, got)
		}
	}
}

func TestMappings(t *testing.T) {
	const mo = `{"id":"a","name":"Mo Ek","email":"mo@x","group":1}`
	filler := `"roles":[` + strings.Repeat(`{"id":"r","name":"`+strings.Repeat("r", 999)+`"},`, 1100) + `{}],`

	book := excelize.NewFile()
	short, _ := book.NewStyle(&excelize.Style{NumFmt: 14})
	_ = book.SetSheetRow("Sheet1", "A1", &[]any{"a", "n", "e", 44259.5})
	_ = book.SetCellStyle("Sheet1", "D1", "D1", short)
	dated, _ := book.WriteToBuffer()
	columns := []string{"id", "name", "email", "meta.created"}

	for name, c := range map[string]struct {
		text    string
		options Options
		want    string
	}{
		"paths": {`{"id":"a","n":{"f":"Mo","m":null},"l":["Ek"],"Attributes":[{"Name":"email","Value":"mo@x"}]}`,
			Options{Map: []string{"name=nick|n.f+n.m+l.0", "email=Attributes.email.Value"}}, mo},
		"title with a plus": {"id,a+b.c,email\na,Mo Ek,mo@x", Options{Map: []string{"name=a+b.c"}}, mo},
		"misspelled path":   {mo, Options{Map: []string{"name=n.first"}}, `error: no user at the start of the file has "n.first"`},
		"misspelled part":   {"first,last,email\n", Options{Map: []string{"name=first+lsat"}}, `lacks ["first+lsat"]`},
		"no header":         {"mo@x;a;Mo Ek", Options{Columns: []string{"email", "id", "name"}}, mo},
		"no emails":         {"id,name\na,n", Options{Map: []string{"email="}}, `"name":"n","email":""`},
		"absent and null":   {`{"id":"b","name":null}` + "\n" + mo, Options{}, `{"id":"b","name":"","email":"","group":1}` + "\n" + mo},
		"all nameless":      {`{"id":"b","name":null}`, Options{}, "error: no user at the start of the file has a name or an email"},
		"another system":    {`{"id":"a","email":"e","tokenKey":"k"}`, Options{From: "supabase"}, "error: --from supabase"},
		"id as a value":     {"id,locale\na,id", Options{Merges: true, Attributes: true}, `{"locale":"id"}`},

		"nested":          {`{"data":{"page":{"people":[` + mo + `]}}}`, Options{}, mo},
		"far down":        {`{"id":"r",` + filler + `"users":[` + mo + `]}`, Options{}, mo},
		"after contacts":  {`{"email":"o@x","contacts":[{"email":"c@x"}],"users":[` + mo + `]}`, Options{}, mo + "\nnote: ignoring the array"},
		"named array":     {`{"users":[{"email":"c@x"}],"b":{"c":[` + mo + `]}}`, Options{Array: "b.c"}, mo},
		"no array":        {`{` + filler + `"n":1}`, Options{}, "error: found no array of users"},
		"array of a user": {`{"id":"b","kin":[{"email":"k@x"}]}` + "\n" + mo, Options{}, mo},

		"realms":       {`[{"id":"r","users":[` + mo + `]}]`, Options{}, "--array 0.users"},
		"second realm": {`[{"users":[{"email":"c@x"}]},{"users":[` + mo + `]}]`, Options{Array: "1.users"}, mo + "\nnote: ignoring"},
		"other emails": {"id,first_name,mail\na,Mo,mo@x", Options{From: "clerk"}, "--map email=PATH"},
		"no times":     {"id,primary_email_address\na,mo@x", Options{From: "clerk"}, "--map created=PATH"},

		"no zone":   {"a,n,e,2021-03-04", Options{Columns: columns, KeepCreated: true}, "rejected 1: created: the time has no zone"},
		"date cell": {dated.String(), Options{Columns: columns, KeepCreated: true, TimeZone: "+02:00"}, "2021-03-04T10:00:00.000Z"},

		"Auth0 with a group":    {"user_id,name,email,group\n'sms|1,'Mo,,3", Options{}, `"name":"Mo","email":"","group":3`},
		"padded guard":          {"name, email\n 'Mo, 'mo@x", Options{}, `"name":"Mo","email":"mo@x"`},
		"title of an export":    {"Staff" + strings.Repeat(",", 28), Options{From: "firebase"}, "rejected 1: this is a title"},
		"mark edited away":      {titles + "a,'=1,e,3", Options{}, `kept the apostrophe before the value of "name"`},
		"typed in a marked row": {titles + "a,'t Hart,'+e,'3", Options{}, `"name":"'t Hart","email":"+e"`},

		"later field": {`{"name":"n","a":1}` + "\n" + `{"name":"n","b":1}`, Options{}, `line 2: ignoring the fields ["b"]`},
		"omitted": {`{"name":"n","a":1,"b":2,"attributes":{"c":3}}`, Options{Attributes: true, Omit: []string{"A", "c"}},
			`"attributes":{"b":2}}`},
		"omitted nothing": {mo, Options{Omit: []string{"pasword"}}, `--omit "pasword" left nothing out`},
	} {
		c.options.Group = new(int64(1))
		if got := transcript(t, c.text, c.options); !strings.Contains(got, c.want) {
			t.Errorf("%s: want %s in\n%s", name, c.want, got)
		}
	}
}
