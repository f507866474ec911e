package search

import (
	"testing"

	"tandem/shard"
)

func matcherOf(q SimpleQuery, f shard.Filter) *Matcher {
	return NewMatcher(&Query{Terms: Program(&Clause{Operands: Conditions(f, &q, nil)})})
}

func TestTextIgnoresCaseAndAccents(t *testing.T) {
	for _, c := range []struct {
		text, name string
		want       bool
	}{
		{"love", "Ada Lovelace", true},
		{"LOVE", "Ada Lovelace", true},
		{"a l", "Ada Lovelace", true},
		{"loved", "Ada Lovelace", false},
		{"jose", "José", true},
		{"jose", "Jose\u0301", true},
		{"JOSÉ", "jose", true},
		{"lukasz", "Łukasz", true},
		{"soren", "SØREN", true},
		{"strasse", "Straße", true},
		{"nguyen", "Nguyễn", true},
		{"isik", "Işık", true},
		{"ipek", "İpek", true},
		{"οδυσσευσ", "ΟΔΥΣΣΕΎΣ", true},
		{"Οδυσσεύς", "ΟΔΥΣΣΕΥΣ", true},
		{"фёдор", "Федор", true},
		{"ada", "Ａｄａ", true},
		{"محمد", "مُحَمَّد", true},
		{"山田", "山田太郎", true},
		{"하", "한", false},
		{"か", "が", false},
		{"कम", "काम", false},
		{"%", "Ada", false},
		{"ada+love", "Ada Lovelace", true},
		{"ada+news", "ada+news@example.org", true},
		{"c+++dev", "C++ dev", true},
		{"Müller, Zoë ", "Zoe T. Muller", true},
		{"zoe meier", "Zoe T. Muller", false},
		{"O’Roth", "O'Roth", true},
		{"gudrun thora", "Þóra Guðrún", true},
		{"annemarie", "Anne\u00admarie", true},
		{"\u0301", "José", false},
	} {
		for _, user := range []shard.Record{{Name: c.name}, {Email: c.name}} {
			if got := Matches(matcherOf(SimpleQuery{Text: c.text}, shard.Filter{}), &user); got != c.want {
				t.Errorf("%q in %+v: got %v, want %v", c.text, user, got, c.want)
			}
		}
	}

	if Matches(matcherOf(SimpleQuery{Text: "aa"}, shard.Filter{}), &shard.Record{Name: "a", Email: "a"}) {
		t.Error("a text matched across the name and the email")
	}
}

func TestAttributeMatchesScalarsAndArraysAtTheTopLevel(t *testing.T) {
	user := shard.Record{Attributes: `{"home":{"city":"London","role":"owner"},"role":"admin","age":36,"score":1.50,` +
		`"paid":true,"left":null,"tags":[{"a":"x"},["y"],"b",7,false],"none":[],"a.b":"say \"hi\"","blank":"","z":"role",` +
		`"first name":"Mary Ann","phone":"+44","big":1e+5}`}

	for _, c := range []struct {
		key, text string
		want      bool
	}{
		{"role", "admin", true}, {"role", "Admin", false}, {"role", "adm", false}, {"role", "owner", false},
		{"role", `"admin"`, false}, {"city", "London", false}, {"home.city", "London", true},
		{"age", "36", true}, {"age", "3", false}, {"score", "1.50", true}, {"score", "1.5", false},
		{"paid", "true", true}, {"paid", "false", false}, {"left", "null", false}, {"left", "", false},
		{"tags", "b", true}, {"tags", "7", true}, {"tags", "false", true}, {"tags", "x", false}, {"tags", "y", false},
		{"tags", "blank", false}, {"none", "", false}, {"none", "[]", false}, {"a.b", `say "hi"`, true},
		{"blank", "", true}, {"z", "role", true}, {"admin", "age", false}, {"missing", "", false},
		{"first+name", "Mary+Ann", true}, {"phone", "+44", true}, {"phone", " 44", false}, {"big", "1e+5", true},
	} {
		m := matcherOf(SimpleQuery{Attributes: []Attribute{{Key: c.key, Text: c.text}}}, shard.Filter{})
		if got := Matches(m, &user); got != c.want {
			t.Errorf("%s=%s: got %v, want %v", c.key, c.text, got, c.want)
		}
		if Matches(m, &shard.Record{}) {
			t.Errorf("%s=%s matches a user without attributes", c.key, c.text)
		}
	}
}

func TestConditionsCombineAndUnknownTimesMatchNone(t *testing.T) {
	ada := shard.Record{Name: "Ada", Group: 7, Created: 100, Updated: 200}
	old := shard.Record{Name: "Ada", Group: 7}

	for name, c := range map[string]struct {
		query SimpleQuery
		group int64
		want  bool
	}{
		"created after an earlier time": {query: SimpleQuery{CreatedAfter: 99}, group: 7, want: true},
		"created after the same time":   {query: SimpleQuery{CreatedAfter: 100}, group: 7},
		"created before a later time":   {query: SimpleQuery{CreatedBefore: 101}, group: 7, want: true},
		"created before the same time":  {query: SimpleQuery{CreatedBefore: 100}, group: 7},
		"created after 1969":            {query: SimpleQuery{CreatedAfter: -1}, group: 7, want: true},
		"updated after 1969":            {query: SimpleQuery{UpdatedAfter: -1}, group: 7, want: true},
		"created before 1970":           {query: SimpleQuery{CreatedBefore: -1}, group: 7},
		"updated after an earlier time": {query: SimpleQuery{UpdatedAfter: 199}, group: 7, want: true},
		"updated after the same time":   {query: SimpleQuery{UpdatedAfter: 200}, group: 7},
		"all conditions hold":           {query: SimpleQuery{Text: "ada", CreatedAfter: 1}, group: 7, want: true},
		"another name":                  {query: SimpleQuery{Text: "bob", CreatedAfter: 1}, group: 7},
		"another group":                 {query: SimpleQuery{Text: "ada", CreatedAfter: 1}, group: 8},
	} {
		m := matcherOf(c.query, shard.Filter{Fields: shard.HasGroup, Group: c.group})
		if got := Matches(m, &ada); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
		if Matches(m, &old) {
			t.Errorf("%s: a user without times matches", name)
		}
	}
}

func TestTypedFormsOfANameFoldAlike(t *testing.T) {
	for typed, plain := range map[string]string{"O´Brien": "o'brien", "D`Arcy": "d'arcy", "D`Évry": "d'evry",
		"Saʿid": "sa'id", "\u0645\u0640\u062d": "\u0645\u062d", "\u06a9\u06cc": "\u0643\u064a"} {
		if got := string(AppendFolded(nil, typed)); got != plain {
			t.Errorf("%+q: got %+q, want %+q", typed, got, plain)
		}
	}
}
