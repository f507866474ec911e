package userfile

import (
	"os"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

func TestColumnTypes(t *testing.T) {
	const start = "id;name;email;v\na;n;e;"
	for kind, cells := range map[string]map[string]string{
		"number": {"007": "7", "-1.50": "-1.50", "1.234,5": "1234.5", "12345678901234567890": "12345678901234567890",
			"1,200": "", "many": ""},
		"boolean": {"TRUE": "true", "0": "false", "maybe": ""},
		"time": {"1600000000000": `"2020-09-13T12:26:40.000Z"`, "12/30/1950": `"1950-12-30"`, "01/02/2020": "",
			"2020-01-02 03:04": `"2020-01-02T01:04:00.000Z"`},
		"json": {`[1, "a"]`: `[1,"a"]`, "['a']": ""},
	} {
		cases := []accountCase{{"", start + "NULL", `"group":1}`, "--null"}, {"", plainCSV, `no column "V"`, `"id"`}}
		for cell, value := range cells {
			want := `{"v":` + value + "}"
			if value == "" {
				want = `rejected 2: "v"`
			}
			cases = append(cases, accountCase{"", start + cell, want, "--type"})
		}
		checkAccounts(t, Options{Attributes: true, Types: []string{"V=" + kind}, Nulls: []string{"NULL"}, TimeZone: "+02:00"},
			cases)
	}

	checkAccounts(t, Options{Attributes: true, Types: []string{"v=time"}}, []accountCase{
		{"", `{"name":"n","v":{"$date":{"$numberLong":"-1000"}}}`, `{"v":"1969-12-31T23:59:59.000Z"}`, ""},
		{"", first, `--type "v" had no effect`, ""},
	})
}

func TestEvidentTypesAreNamed(t *testing.T) {
	checkAccounts(t, Options{Merges: true, Attributes: true, Match: "attributes.badge"}, []accountCase{
		{"", "badge,n\n17,2", "--type n=number", "badge=number"},
	})
	checkAccounts(t, Options{Attributes: true}, []accountCase{
		{"", "name,email,active,n,seen,tags\nn,e,1,1,01/02/2020,[]\nn,e,0,NULL,12/30/2020,",
			"--type active=boolean --type n=number --type seen=time --type tags=json --date-order mdy", ""},
		{"", "name,email,seen\nn,e,01/02/2020", "--date-order (dmy or mdy)", ""},
		{"", "name,email,zip,a,b,sex,day\nn,e,12345,1,1,F,2020-01-02\nn,e,12345,02,x,F,", `"a":"1"`, "--type"},
		{"", "name,email,gone\nn,e,NULL", "--null NULL", "--type"},
		{"", `{"name":"n","v":{"$date":"2020-01-02T00:00:00Z"},"o":{"a":1}}`, "add --type v=time\n", ""},
		{"firebase", `{"localId":"a","disabled":"false","lastSignedInAt":"1600000000000"}`, "add --type lastSignedInAt=time\n", ""},
	})
}

// PostgreSQL 15 wrote the cells that are accepted, apart from the one in JSON.
func TestArrays(t *testing.T) {
	var cases []accountCase
	for cell, value := range map[string]string{
		`{admin,editor}`: `["admin","editor"]`, `{}`: `[]`, `{""}`: `[""]`, `{007,1.0}`: `["007","1.0"]`,
		`{"NULL",NULL,"null"}`:             `["NULL",null,"null"]`,
		`{" c","d,e","{f}","g\"h","i\\j"}`: `[" c","d,e","{f}","g\"h","i\\j"]`,
		"{\"k\nl\",\u00a0é,it's,a:b,[x]}":  "[\"k\\nl\",\"\u00a0é\",\"it's\",\"a:b\",\"[x]\"]",
		`[0:1]={a,b}`:                      `["a","b"]`, `{{{a,b}},{{c,NULL}}}`: `[[["a","b"]],[["c",null]]]`, `[1, "a"]`: `[1,"a"]`,

		`admin`: "", `{"a":1}`: "", `{Hello world}`: "", `{a, b}`: "", `{a,,b}`: "", `{a} and {b}`: "", `{a`: "",
		`{{a},b}`: "", `{{a,b},{c},{d,e,f}}`: "", `{{{{{{{a}}}}}}}`: "",
	} {
		want := `{"v":` + value + "}"
		if value == "" {
			want = `rejected 2: "v": expected an array`
		}
		cases = append(cases, accountCase{"", "id,name,email,v\na,n,e,\"" + replace(cell, `"`, `""`) + `"`, want, "--type"})
	}
	checkAccounts(t, Options{Attributes: true, Types: []string{"v=array"}}, cases)
}

// Text in braces may be a template or a GUID, so only a flag converts it.
func TestPostgresTypesAreOnlyNamed(t *testing.T) {
	const start = "name,email,v\nn,e,"
	checkAccounts(t, Options{Attributes: true}, []accountCase{
		{"", start + "{}\nn,e,\"{a,b}\"", "add --type v=array\n", ""},
		{"", start + "{first_name}", `{"v":"{first_name}"}`, ""},
		{"", start + "{a}\nn,e,{Hello world}", `{"v":"{a}"}`, "--type"},
		{"", start + "{}\nn,e,\"{\"\"a\"\":1}\"", "add --type v=json\n", ""},
		{"", start + "t\nn,e,f", "add --type v=boolean\n", ""},
		{"", start + "f\nn,e,m", `{"v":"f"}`, "--type"},
	})
}

func TestCreationTimesAreOffered(t *testing.T) {
	const table, offer = "name,email,created_at\nn,e,2023-02-08 19:18:55.232732+00", "add --keep-created --map "
	for _, keeps := range []bool{false, true} {
		checkAccounts(t, Options{Attributes: keeps}, []accountCase{
			{"", table, offer + "created=created_at\n", `"meta"`},
			{"", "name,email,Date Joined\nn,e,\nn,e,01/02/2020", offer + "'created=Date Joined'\n", ""},
			{"", `{"name":"n","createdAt":"2023-02-08T19:18:55Z"}`, offer + "created=createdAt\n", ""},
			{"", "name,email,registered,updated_at\nn,e,yes,2023-02-08", `"name":"n"`, offer},
			{"", "name,email,registered\nn,e,1\nn,e,0", `"name":"n"`, offer},
		})
	}

	checkAccounts(t, Options{KeepCreated: true, Map: []string{"created=created_at"}},
		[]accountCase{{"", table, `"created":"2023-02-08T19:18:55.232Z"`, offer}})
	for _, declined := range []Options{{Map: []string{"created="}}, {Omit: []string{"created_at"}}} {
		checkAccounts(t, declined, []accountCase{{"", table, `"name":"n"`, offer}})
	}
}

func TestUsualTitles(t *testing.T) {
	const mo = `"name":"Mo Ek","email":"mo@x"`
	checkAccounts(t, Options{}, []accountCase{
		{"", "Last Name [Required],First Name [Required],Email Address [Required]\nEk,Mo,mo@x", mo, "ignoring"},
		{"", "name,first_name,mail,email\nMo Ek,M,m@x,mo@x", mo, "reading"},
		{"", `{"givenName":"Mo","surname":"Ek","mail":"mo@x"}`, mo, "ignoring"},
		{"", `{"name":{"title":"Dr","first":"Mo","last":"Ek"},"email":"mo@x"}`, mo, ""},
		{"", `{"name":"n","mail":true}`, `"email":""`, "reading"},
		{"", `{"name":"n","mail":"weekly"}`, `"email":""`, "reading"},
		{"", `{"email":"e","first":1,"last":9}`, `"name":""`, "reading"},
		{"", `{"first_name":"Mo","firstName":"Mo","last_name":"Ek","email":"mo@x"}`, `"email":"mo@x"`, "rejected"},
		{"", "Contact name,Contact email\nBoss,b@x\n\nname,email\nMo Ek,mo@x", mo, "Boss"},
		{"", "name,email\nMo Ek,", `"name":"Mo Ek"`, "totals"},
		{"", "name,Manager email\nn,m@x", `lacks ["email"]`, ""},
	})
	checkAccounts(t, Options{Merges: true, Attributes: true, Match: "email"}, []accountCase{
		{"", "Email Address,plan\nmo@x,pro", `"attributes":{"plan":"pro"}`, ""},
	})
	checkAccounts(t, Options{Merges: true, Attributes: true, Omit: []string{"x"}}, []accountCase{
		{"", "id,first_name,work_email\na,Mo,w@x", `"name":"","email":""`, ""},
		{"", "id,attributes.plan,attributes.a.b.c,attributes.a.b.d,attributes.x,meta.etag\na,pro,c,d,x,t",
			`"attributes":{"plan":"pro","a":{"b":{"c":"c","d":"d"}}}`, "nothing out"},
		{"", "id,attributes.a,attributes.a.b\na,1,2", "rejected 2: attributes.a: repeated", ""},
	})
}

func TestNoNameIsStoredInHalf(t *testing.T) {
	cases := []accountCase{
		{"", `{"name":"Mo","lastName":"Ek","email":"e"}`, `"name":"Mo Ek"`, "ignoring"},
		{"", `{"name":{"name":"Mo","surname":"Ek"},"email":"e"}`, `"name":"Mo Ek"`, ""},
		{"pocketbase", `{"id":"a","name":"Mo","surname":"Ek","tokenKey":"k"}`, `"name":"Mo Ek"`, ""},
		{"django", "id,email,name,surname\n1,a@x,Mo,Ek", `"name":"Mo Ek"`, ""},
		{"django", "id,email,name,last_name\n1,a@x,Mo,Ek", `"name":"Mo Ek"`, "lack a full"},
		{"django", "id,email,name,last_name\n1,a@x,Mo Ek,Ek", `"name":"Mo Ek"`, ""},
		{"supabase", "id,email,raw_user_meta_data\n" + `1,a@x,"{""name"":""Mo"",""surname"":""Ek""}"`, `"name":"Mo Ek"`, ""},
		{"auth0", `{"user_id":"sms|1","name":"mo7","given_name":"Mo","email":"e@x"}`, `"name":"mo7"`, ""},
	}
	for table, want := range map[string]string{
		"name,surname\nMo,Ek":                       "Mo Ek",
		"name,last_name\nAna de Sá,de Souza":        "Ana de Sá de Souza",
		"name,surname\nMartina,Martin":              "Martina Martin",
		"Name,Vorname\nMüller Roth,Jan":             "Jan Müller Roth",
		"name,first name\nVan der Berg,Jan":         "Jan Van der Berg",
		"Vorname,Familienname\nMo,Ek":               "Mo Ek",
		"First,Surname\nMo,Ek":                      "Mo Ek",
		"name,first_name,last_name\nEk,Mo,Ek":       "Mo Ek",
		"name,surname\nMo Ek,EK":                    "Mo Ek",
		"name,surname\nMo Ek,":                      "Mo Ek",
		"name,last\nMo Ek,today":                    "Mo Ek",
		"name,surname\nJiří Dvořák,Dvorak":          "Jiří Dvořák",
		"name,surname\nInes Varga,Varga-Holm":       "Ines Varga",
		"name,surname\n田中太郎,田中":                     "田中太郎",
		"name,first_name\nBob Lind,Robert":          "Bob Lind",
		"name,first_name,last_name\nBob,Robert,Orr": "Bob",
		"name,last_name\nAnn Mueller,Müller":        "Ann Mueller",
		"name,last_name\nMae,Ma":                    "Mae Ma",
		"name,last_name\nMary Ann,Lee":              "Mary Ann Lee",
		"Name,Last\nAnn,Lee":                        "Ann Lee",
		"name,family\nAnn,Lee":                      "Ann Lee",
		"first_name,last_nm\nAnn,Lee":               "Ann Lee",
		"name,last\nAnn,today":                      "Ann",
		"name,last\nAnn,3 May":                      "Ann",
		"name,family\nAnn,Yes":                      "Ann",
		"name,family\nAnn Lee,Premium":              "Ann Lee",
		"Full name,surname\nMo,Ek":                  "Mo",
	} {
		cases = append(cases, accountCase{"", "email," + replace(table, "\n", "\ne,"), `"name":"` + want + `"`, ""})
	}
	checkAccounts(t, Options{}, cases)

	for _, options := range []Options{{Map: []string{"name=name"}}, {Omit: []string{"surname"}}} {
		checkAccounts(t, options, []accountCase{{"", "name,surname,email\nMo,Ek,e", `"name":"Mo"`, ""}})
	}
}

func TestTheFileDecidesWhetherNamesAreWhole(t *testing.T) {
	const header, whole, half = "name,last_name,email\n", "Mo Ek,Ek,e\n", "Mo,Ek,e\n"

	checkAccounts(t, Options{}, []accountCase{
		{"", header + "Ann Lee,Kim,e\nAcme Inc,Kim,e\n" + whole, `"name":"Acme Inc"`, "is completed"},
		{"", header + "Mary Ann,Lee,e\n" + whole + half + half, `"name":"Mary Ann Lee"`, "seems whole"},
		{"", header + strings.Repeat(whole, nameSample) + strings.Repeat(half, 2*nameSample) + "Ann Lee,Kim,e", `"Ann Lee"`, "Kim"},
		{"", "Name,Last,email\nMary Ann,Lee,e\n" + half, `"name":"Mary Ann Lee"`, ""},
		{"", "first_name,apellido,email\nMary Ann,Lee,e\n" + whole, `"name":"Mary Ann Lee"`, ""},
		{"", `{"name":"Ann Lee","surname":"Kim","email":"e"}` + "\n" + `{"name":"Mo Ek","surname":"Ek"}`, "seems whole", "Lee Kim"},
		{"", header + whole + half, "is completed", "ignoring"},
	})
}

func TestInvisibleCharactersLeaveEmails(t *testing.T) {
	const persian = "نامه\u200cای@x.org"
	cases := []accountCase{{"", "name,email\nn," + persian, persian, "invisible"}}
	for _, email := range []string{"mo@x.org\u200b", "\u200e mo@x.org", "\u202amo@x.org\u202c", "m\u00ado@\u200dx.org", "mo@x.org\u00a0", "mo\ufeff@x.org\x7f"} {
		cases = append(cases, accountCase{"", "name,email\nn,\"" + email + `"`, `"email":"mo@x.org"`, "kept"},
			accountCase{"", `{"name":"n","email":"` + email + `"}`, "line 1: removed the invisible", "kept"})
	}
	checkAccounts(t, Options{}, cases)
}

func TestBetterReadingKeepsDerivedIDs(t *testing.T) {
	for file, before := range map[string][]string{
		`{"first_name":"Mo","last_name":"Ek","email":"mo@x","group":1}`: {"name="},
		`{"name":"Mo","mail":"mo@x","group":1}`:                         {"email="},
		"first,last,mail,group\nMo,Ek,mo@x,1":                           {"name=first+last", "email=mail"},
		"name,surname,email,group\nMo,Ek,mo@x,1":                        {"name=name"},
		"name,email,group\nMo,NULL,1":                                   nil,
	} {
		got, want := readText(t, file, Options{Nulls: []string{"NULL"}}), readText(t, file, Options{Map: before})
		if got.users[0].ID != want.users[0].ID {
			t.Errorf("%s: got %+v, want %+v", file, got, want)
		}
	}
}

func TestDumpsGiveTheirUsers(t *testing.T) {
	const junk, ask = `{"name":"junk","email":"j@x"}`, "choose that of the users with --array"
	const keyed = `{"k1":{"name":"n","email":"e"},"k2":{"name":"n","email":"e"}}`
	many := "[" + strings.Repeat(replace(junk, "j@x", strings.Repeat("j", 3000))+",\n", 1000) + junk + "]"
	tables := `[{"type":"header","version":"5"},{"type":"database","name":"junk"},` +
		`{"type":"table","name":"notes","data":[` + junk + `]},{"type":"table","name":"wp_users","data":[` + first + "]}]"

	checkAccounts(t, Options{}, []accountCase{
		{"", tables, first, "junk"},
		{"", replace(tables, "notes", "staff"), `"2.data" (table "staff"), "3.data"`, "junk"},
		{"", `{"name":"junk","tables":[{"name":"users","rows":[` + first + "]}]}", first, "junk"},
		{"", `{"comments":` + many + `,"users":[` + first + ",{]}", "line 1001: malformed", "junk"},
		{"", `{"comments":` + many + `,"customers":[` + first + "]}", first, "junk"},
		{"", `{"contacts":` + many + `,"customers":[` + first + "]}", ask, "junk"},
		{"", `{"comments":[` + junk + `],"users":[]}`, ask, "junk"},
		{"", `{"posts":[{"id":1}],"comments":[` + junk + "]}", ask, "junk"},
		{"", `{"books":[{"name":"junk"}],"authors":[` + first + `],"reviews":[` + junk + "]}", first, "junk"},
		{"", `{"authors":[` + first + `],"contacts":[` + junk + "]}", ask, "junk"},
		{"", `{"name":"junk","contact_email":"j@x","customers":[` + first + "]}", first, "junk"},
		{"", strings.Repeat(`{"first":true,"last":false,"content":[`+first+"]}\n", 2), first, "true"},
		{"", `{"roles":[{"name":"junk"}],"users":[]}`, noteEmpty, "junk"},
		{"", `[{"name":"junk","users":[` + first + "]}]", "--array 0.users", "junk"},
		{"", "id,name,email\n1,n,e\nid,name,price\n2,junk,3", "line 3: this is the header of another table", "junk"},
		{"", `{"db":[{"meta":{},"data":{"users":[` + first + "]}}]}", "--array", ""},
		{"", `{"users":[null,` + first + "]}", first, ""},
		{"", keyed, `"id":"k2"`, ""},
		{"", `{"posts":{"p":{"name":"junk"}},"users":` + keyed + "}", `"id":"k2"`, "junk"},
		{"", `{"users":{"0":` + first + "}}", first, ""},
		{"", `{"id":"a","name":"n","contacts":` + keyed + "}", `"id":"a"`, "k2"},
	})
	checkAccounts(t, Options{Array: "data"}, []accountCase{
		{"", `{"data":{"owner":` + junk + `,"users":[]}}`, "found no array", "junk"},
	})
}

func TestLargeListIsNotSearchedToItsEnd(t *testing.T) {
	text := `{"customers":[` + strings.Repeat(first+strings.Repeat(" ", 1000)+",", 8000) + first + "]}"

	for _, dir := range []string{t.TempDir(), os.DevNull} { // the second cannot be created
		in := strings.NewReader(text)
		next, err := Open(in, Options{TempDir: dir, Note: func(string) {}})
		if err != nil || in.Len() == 0 {
			t.Fatalf("%s: %v, with %d bytes left", dir, err, in.Len())
		}

		users := 0
		for _, err = next(); err == nil; _, err = next() {
			users++
		}
		if users != 8001 {
			t.Errorf("%s: %v after %d users", dir, err, users)
		}
	}
}

func TestAdviceQuotesWholeNames(t *testing.T) {
	long := "$" + strings.Repeat("x", 200)
	account := `{"model":"a.$b","pk":2,"fields":{"password":"","last_login":null}}`

	checkAccounts(t, Options{Attributes: true}, []accountCase{
		{"", "name,email," + long + "\nn,e,true\n", "--type '" + long + "=boolean'", ""},
		{"django", `{"model":"a.$b","pk":1,"fields":{}}` + "\n" + account, "--model 'a.$b' reads all", ""},
	})
}

func TestFormatsDoNotDistortNumbers(t *testing.T) {
	book := excelize.NewFile()
	_ = book.SetSheetRow("Sheet1", "A1", &[]any{"id", "name", "email", "zip", "score", "share", "day"})
	_ = book.SetSheetRow("Sheet1", "A2", &[]any{1000, "n", "e", 123, 1.2345, 1.125, 44259})
	for cell, format := range map[string]string{"A2": "#,##0", "D2": "00000", "E2": "0.0", "F2": "0%", "G2": "d/m/yy"} {
		style, _ := book.NewStyle(&excelize.Style{CustomNumFmt: &format})
		_ = book.SetCellStyle("Sheet1", cell, cell, style)
	}
	file, _ := book.WriteToBuffer()

	options := Options{Attributes: true, Group: new(int64(1)), Types: []string{"share=number", "day=time"}}
	const want = `{"id":"1000","name":"n","email":"e","group":1,` +
		`"attributes":{"zip":"00123","score":"1.2345","share":1.125,"day":"2021-03-04"}}`
	if got := transcript(t, file.String(), options); !strings.Contains(got, want) {
		t.Error(got)
	}
}

func TestOnlyTextCellsFollowTheDecimalMark(t *testing.T) {
	book := excelize.NewFile()
	_ = book.SetSheetRow("Sheet1", "A1", &[]any{"id", "name", "email", "n"})
	_ = book.SetSheetRow("Sheet1", "A2", &[]any{"text", "n", "e", "1.400"})
	_ = book.SetSheetRow("Sheet1", "A5", &[]any{"number", nil, "e", 2.125})
	file, _ := book.WriteToBuffer()

	for decimal, text := range map[string]string{"": "ambiguous", "comma": `{"n":1400}`, "point": `{"n":1.400}`} {
		checkAccounts(t, Options{Attributes: true, Types: []string{"n=number"}, Decimal: decimal}, []accountCase{
			{"", file.String(), text, ""},
			{"", file.String(), `{"n":2.125}`, ""},
		})
	}
}

func TestSecondFactorsAreCounted(t *testing.T) {
	for _, c := range []struct{ from, with, without string }{
		{"keycloak", `"credentials":[{"type":"otp"}]`, `"totp":false`},
		{"auth0", `"multifactor":["guardian"]`, `"multifactor":[ ]`},
		{"clerk", `"totp_secret":"s"`, `"totp_secret":""`},
		{"kratos", `"credentials":{"totp":{"type":"totp"}}`, `"credentials":{"webauthn":{"config":{}}}`},
	} {
		file := `{"id":"a",` + c.with + "}\n" + `{"id":"b",` + c.without + "}"
		next, _ := Open(strings.NewReader(file), Options{From: c.from, Merges: true, Note: func(string) {}})
		var tally Tally
		for record, err := next(); err == nil; record, err = next() {
			Count(&tally, record.Origin)
		}
		if got := strings.Join(Describe(tally), "\n"); !strings.Contains(got, "1 of 2 had a second factor") {
			t.Errorf("%s: %s", c.from, got)
		}
	}
}

func TestArraysOfNumbersAndBooleans(t *testing.T) {
	for _, c := range []struct{ kind, cell, want, unwanted string }{
		{"numbers", "{{7,-1.50},{NULL,1e+30}}", `"v":[[7,-1.50],[null,1e+30]]`, ""},
		{"numbers", `["7",8]`, `"v":[7,8]`, ""},
		{"numbers", "{}", `"v":[]`, ""},
		{"numbers", "{7,NaN}", "expected an array of numbers", ""},
		{"numbers", "{007}", "expected an array of numbers", ""},
		{"numbers", `[{"a":1}]`, "expected an array of numbers", ""},
		{"booleans", "{t,f,NULL}", `"v":[true,false,null]`, ""},
		{"booleans", "{t,2}", "expected an array of booleans", ""},
		{"array", "{7,12}", "become strings; if they are numbers, use --type v=numbers", ""},
		{"array", "{t}", "--type v=booleans", ""},
		{"array", "{}", `"v":[]`, "strings"},
		{"array", "[7]", `"v":[7]`, "strings"},
		{"", "{7,12}", "add --type v=numbers", ""},
		{"", "{t,f}", "add --type v=booleans", ""},
		{"", "{y,n}", "add --type v=array", ""},
	} {
		options := Options{Attributes: true}
		if c.kind != "" {
			options.Types = []string{"v=" + c.kind}
		}
		checkAccounts(t, options, []accountCase{{"", "name;email;v\nn;e;" + c.cell, c.want, c.unwanted}})
	}
}

func TestAHandleIsNotSilentlyTheName(t *testing.T) {
	checkAccounts(t, Options{Attributes: true}, []accountCase{
		{"", `{"name":"ivarga","real_name":"Ines Varga"}`, "--map name=real_name", ""},
		{"", "Name,Full Name,Email\nivarga,Ines Varga,e", "--map 'name=Full Name'", ""},
		{"", "name,first_name,last_name,email\nivarga,Ines,Varga,e", "name=first_name+last_name", ""},
		{"", `{"name":"Ines Varga","display_name":"ines"}`, "Ines Varga", "handle"},
		{"", `{"name":"Ines","real_name":"Ines"}`, "Ines", "handle"},
	})
}
