package main

import (
	"reflect"
	"strings"
	"testing"

	"tandem/client"
)

func TestDecodeSecrets(t *testing.T) {
	const none = "AbpHGcgLb-kR" // the credentials of a user without an email and a password

	for attributes, want := range map[string]secrets{
		``:                         {},
		`{"login_blocked":false}`:  {},
		`{"login_blocked":true}`:   {blocked: true},
		`{"login_blocked":"soon"}`: {blocked: true},
		`{"login_blocked":"2020-01-01T00:00:00.000Z"}`:   {},
		`{"login_blocked":"9999-01-01T00:00:00.000Z"}`:   {blocked: true},
		`{"failures":[5,1]}`:                             {},
		`{"failures":[5,9999999999]}`:                    {failures: 5},
		`{"Password":"x","Sessions":[["a",9e9,"NONE"]]}`: {},

		`{"sessions":[["a",1,"NONE"],["b",9e9,"NONE"]]}`:                      {sessions: []grant{{"b", 9e9, none}}},
		`{"reset":[["a",1,"NONE"],["b",9e9,"other"],["c",9e9],["d",9e9,[]]]}`: {reset: []grant{}},
	} {
		attributes, want.credentials = strings.ReplaceAll(attributes, "NONE", none), none
		if _, got := decode(client.User{Attributes: []byte(attributes)}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", attributes, got, want)
		}
	}
}
