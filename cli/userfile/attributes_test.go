package userfile

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"strings"
	"testing"

	"tandem/cli/userfile/members"
	"tandem/shard"
	"tandem/wire/api"
)

func TestAttributesAndTimesAreReadBackExactly(t *testing.T) {
	users := awkwardUsers(1, 200)
	for i := range users {
		user := &users[i]
		if i%3 > 0 {
			user.Attributes = fmt.Appendf(nil, `{"z":[1.0,-0,1E400,12345678901234567890123,null],"a":null,"k%s:{"":%s}}`,
				members.Quote(user.Name)[1:], members.Quote(user.Email))
		}
		if i%2 > 0 {
			user.Meta = api.Meta{ETag: `"1-2"`, Created: "2026-01-31T09:30:00.120Z", Updated: "2026-02-01T00:00:00.000Z"}
		} else {
			user.Meta.ETag = `"1-1"`
		}
	}
	// The largest attributes, of text that a workbook or CSV must escape.
	for i, piece := range []string{"_x", `\"`, "&<"} {
		users[i].Name, users[i].Email = "", ""
		users[i].Attributes = jsontext.Value(`{"a":"` + strings.Repeat(piece, (shard.MaxText-len(`{"a":""}`))/2) + `"}`)
	}

	for _, name := range []string{"a", "a.csv", "a.tsv", "a.xlsx", "a.csv.gz"} {
		for _, raw := range []bool{false, true} {
			if raw && name != "a.csv" {
				continue
			}
			form := FormOf(name, "", raw)
			form.Attributes, form.Meta = true, true
			file := export(t, form, users)

			for _, options := range []Options{{KeepCreated: true}, {Attributes: true}} {
				got := readAll(t, bytes.NewReader(file), options)
				if !sameUsers(got.users, users) || strings.Contains(got.said, "ignoring") {
					t.Fatalf("%+v, %+v: the %d users differ\n%s", form, options, len(got.users), got.said)
				}
				for i, user := range got.users {
					if options.KeepCreated && user.Meta.Created != users[i].Meta.Created {
						t.Fatalf("%+v: %+v became %+v", form, users[i].Meta, user.Meta)
					}
				}
			}
		}
	}
}

func TestTablesKeepTheirColumns(t *testing.T) {
	user := jsontext.Value(`{"id":"a","name":"n","email":"e","group":1,"attributes":{"k":"=1"},"meta":{"updated":"u"}}`)

	for form, want := range map[Form]string{
		{Format: CSV}:                   titles + "a,n,e,1\n1 left out",
		{Format: CSV, Meta: true}:       "id,name,email,group,meta.created,meta.updated\na,n,e,1,,u\n1 left out",
		{Format: CSV, Attributes: true}: "id,name,email,group,attributes\n" + `a,n,e,1,"{""k"":""=1""}"` + "\n0 left out",
		{Format: NDJSON}:                string(user) + "\n0 left out",
	} {
		page, leftOut, err := NewEncoder(form, 0)([]jsontext.Value{user}, true, true)
		if got := fmt.Sprintf("%s%d left out", page, leftOut); got != want || err != nil {
			t.Errorf("%+v: %q, %v", form, got, err)
		}
	}
}

func TestFilesOfOtherPrograms(t *testing.T) {
	five := new(int64(5))
	keep := Options{Attributes: true, Group: five}
	keepTime := func(mapped ...string) Options {
		return Options{Attributes: true, Group: five, KeepCreated: true, Map: mapped}
	}
	const start = `{"id":"a","name":"n","email":"e","group":`

	for name, c := range map[string]struct {
		text    string
		options Options
		want    string // among the users as JSON, followed by the notes and rejections
	}{
		"Auth0 JSON": {`{"user_id":"auth0|1","name":"n","email":"e","created_at":"2017-11-02T23:34:03.803Z",` +
			`"app_metadata":{"plan":1.50},"picture":null}`, keepTime("created=created_at"),
			`"group":5,"attributes":{"user_id":"auth0|1","app_metadata":{"plan":1.50},"picture":null},` +
				`"meta":{"created":"2017-11-02T23:34:03.803Z"}}`},
		"foreign ids": {`{"Id":"auth0|1","Name":"n","Email":"e"}`, Options{Attributes: true, Group: five, Map: []string{"id="}},
			`"group":5,"attributes":{"Id":"auth0|1"}}`},
		"foreign id column": {"id,,name,email\nauth0|1,x,n,e\n", Options{Attributes: true, Group: five, Map: []string{"id="}},
			`"group":5,"attributes":{"id":"auth0|1","column 2":"x"}}`},
		"Auth0 CSV": {"user_id,name,email,user_metadata.country,logins_count\n\"'auth0|1\",\"''t\",\"'a@b\",\"'NL\",3\n", keep,
			`"name":"'t","email":"a@b","group":5,"attributes":{"user_id":"auth0|1","user_metadata.country":"NL",` +
				`"logins_count":"3"}}`},
		"Keycloak": {`{"realm":"r","users":[{"id":"b","username":"admin"},{"id":"a","createdTimestamp":1700000000123,` +
			`"username":"n","email":"e","enabled":true,"attributes":{"locale":["de"]},"groups":["/staff"]}]}`,
			keepTime("name=username", "created=createdTimestamp"),
			start + `5,"attributes":{"locale":["de"],"enabled":true,"groups":["/staff"]},` +
				`"meta":{"created":"2023-11-14T22:13:20.123Z"}}`},
		"spreadsheet": {"ID;Name;Email;Group; Zip ;;Phone;Created;Note\na;n;e;;00123;x; +44 1 ;true;\n", keep,
			start + `5,"attributes":{"Zip":"00123","column 6":"x","Phone":"+44 1","Created":"true"}}`},
		"workbook":          {typedWorkbook(t, "A"), keep, `{"id":"00042","name":"A","email":"e","group":4500}`},
		"mapped attributes": {start + `1,"data":{ "k" : "\u00e9" }}`, Options{Map: []string{"attributes=data"}}, `{"k":"é"}}`},
		"nested columns": {"id,name,email,attributes.a.b.x,c,attributes.a.y,attributes.a.b.z\na,n,e,1,2,3,4\n", keep,
			`{"c":"2","a":{"y":"3","b":{"x":"1","z":"4"}}}`},
		"nested fields": {start + `1,"a":{"b":{"x":1},"y":2},"attributes.a.b.z":3}`, keep, `{"a":{"y":2,"b":{"x":1,"z":3}}}`},
		"blocked path":  {start + `1,"a":1,"attributes.a.b":2}`, keep, "rejected 1: attributes.a: repeated key"},
		"padded column": {"name,email,city\nn,e, Oslo\n", keep, `removed the spaces around the value of "city", and`},
		"quoted spaces": {"name,email,city\nn,e,\" Oslo\"\n", keep, `kept the spaces around the value of "city", and`},
		"no attributes": {start + `1,"attributes":{},"meta":{"created":"x"}}`, keep, start + "1}\n"},

		"null group":      {start + `null}`, keep, start + "5}"},
		"empty group":     {start + `" "}`, keep, start + "5}"},
		"given group":     {start + `0}`, keep, start + "0}"},
		"invalid group":   {titles + "a,n,e,x\n", keep, "rejected 2: group"},
		"no group column": {"name,email\nn,e\n", Options{}, "--group N"},

		"ignored column": {"name,email,group,role\nn,e,1,x\n", Options{}, `["role"]; to keep them, use --attributes`},
		"ignored field":  {start + `1,"meta":{},"role":"x"}`, Options{}, `["role"], and any other unknown ones; to keep`},
		"shifted values": {"name,email,group,city,zip\nn,e,1,A,1\nn,e,1,B, UK,\n", keep, "rejected 3"},

		"not an object":  {"name,email,group,attributes\nn,e,1,admin\n", Options{}, "rejected 2: attributes: expected an object"},
		"malformed cell": {"name;email;group;attributes\nn;e;1;{\"a\":{\"b\":}}\n", Options{}, "attributes.a.b: malformed"},
		"repeated key":   {start + `1,"attributes":{"a":{"b":1,"b":2}}}`, Options{}, "rejected 1: attributes.a.b: repeated"},
		"key and field":  {start + `1,"attributes":{"a":1},"a":2}`, keep, "rejected 1: attributes.a: repeated key: --attributes"},
		"too deep": {start + `1,"a":` + strings.Repeat("[", 16) + strings.Repeat("]", 16) + "}", keep,
			"rejected 1: attributes.a.0.0"},

		"retyped times": {"id,name,email,group,META.CREATED,META.UPDATED\na,n,e,1,2026-01-31 10:30:00+01:00,x\n", keepTime(),
			start + `1,"meta":{"created":"2026-01-31T09:30:00.000Z"}}`},
		"no time column": {titles, keepTime(), "export --meta"},
		"no time field":  {start + "1}", keepTime(), "error: no user at the start of the file has a creation time"},
		"microseconds":   {start + `1,"t":1700000000000000}`, keepTime("created=t"), "rejected 1: created: expected a time"},
		"only mapped":    {titles, Options{Map: []string{"created=t"}}, "needs --keep-created"},
	} {
		if got := transcript(t, c.text, c.options); !strings.Contains(got, c.want) {
			t.Errorf("%s: want %s in\n%s", name, c.want, got)
		}
	}
}
