package main

import (
	"reflect"
	"testing"

	"tandem/client"
)

func TestDecodeSecrets(t *testing.T) {
	for attributes, want := range map[string]secrets{
		``:                         {},
		`{"login_blocked":false}`:  {},
		`{"login_blocked":true}`:   {blocked: true},
		`{"login_blocked":"soon"}`: {blocked: true},
		`{"login_blocked":"2020-01-01T00:00:00.000Z"}`:       {},
		`{"login_blocked":"9999-01-01T00:00:00.000Z"}`:       {blocked: true},
		`{"failures":[5,1]}`:                                 {},
		`{"failures":[5,9999999999]}`:                        {failures: 5},
		`{"sessions":[["a",1],["b",9e9]],"reset":[["c",1]]}`: {sessions: []grant{{"b", 9e9}}, reset: []grant{}},
		`{"Password":"x","Sessions":[["a",9e9]]}`:            {},
	} {
		if _, got := decode(client.User{Attributes: []byte(attributes)}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", attributes, got, want)
		}
	}
}
