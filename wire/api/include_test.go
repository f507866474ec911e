package api

import (
	"strings"
	"testing"

	"tandem/shard"
)

func TestFieldsSelectPartsOfAUser(t *testing.T) {
	user := shard.Record{ID: "a", Name: "Ada", Group: 7, Epoch: 1, LSN: 2,
		Attributes: `{"home":{"city":"Oslo","zip":1e400},"pin":{"n":1},"a.b,\"":true,"é":[1]}`}

	for list, want := range map[string]string{
		"name, id,+name":       `{"id":"a","name":"Ada"}`,
		"group,email,created":  `{"email":"","group":7,"meta":{"etag":"\"1-2\""}}`,
		"attributes.home.city": `{"attributes":{"home":{"city":"Oslo"}}}`,
		"attributes.home.zip,attributes.home,attributes.home.city": `{"attributes":{"home":{"city":"Oslo","zip":1e400}}}`,
		`attributes."a.b,\"",attributes."\u00e9"`:                  `{"attributes":{"a.b,\"":true,"é":[1]}}`,
		"attributes.pin.n,attributes.home.street,attributes.é.0":   `{}`,
		"attributes,attributes.é":                                  `{"attributes":{"home":{"city":"Oslo","zip":1e400},"a.b,\"":true,"é":[1]}}`,
	} {
		include, bad := ParseFields(list)
		include.Hidden = []string{"pin"}
		if got := AppendUser(nil, &user, include); bad != nil || string(got) != want {
			t.Errorf("%s: got %s and %v, want %s", list, got, bad, want)
		}
	}

	for list, want := range map[string]string{"": "character 1:", "id,": "character 4:", "attributes.é,nmae": "character 14:",
		"name.first": "name.first", "attributes.": "character 1:", "attributes.*": "character 1:", "id name": "character 1:",
		`attributes."\x"`: "character 1:", "attributes.\xff": "character 1:", strings.Repeat("id,", 2000): "4096 bytes"} {
		if _, bad := ParseFields(list); len(bad) != 1 || !strings.Contains(bad[0].Detail, want) {
			t.Errorf("%.20q: got %v, want an error with %q", list, bad, want)
		}
	}
}
