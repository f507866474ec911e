package search

import (
	"strings"
	"testing"

	"tandem/shard"
)

const account = `{"username":"ada.lovelace","phone":"+44 20 7946 0018","verified":true,"logins":1815,` +
	`"picture":"https://images.example.org/avatars/6f1ed002ab5595859014ebf0951522d9.png","roles":["admin","author"],` +
	`"address":{"street":"12 St James's Square","city":"London","locale":"en"},` +
	`"identities":[{"provider":"github","id":"583231"},{"provider":"google","id":"108204268033311374519"}],` +
	`"locale":"en-GB","plan":"pro","note":"the \"first\" programmer","afterEscape":1}`

// An escape before a key turns the shortcut of FromKey off, so afterEscape shows what plan would cost without it.
func BenchmarkMatchAttribute(b *testing.B) {
	for _, path := range []string{"username", "plan", "afterEscape", "missing", "locale", "roles", "address",
		"address.city", "identities.provider"} {
		b.Run(path, func(b *testing.B) {
			term := Term{Field: Path("", strings.Split(path, ".")...), Op: Has, Value: `"x"`, Then: 1}
			m, user := NewMatcher(&Query{Terms: []Term{term}}), &shard.Record{Attributes: account}
			for b.Loop() {
				Matches(m, user)
			}
		})
	}
}
