package attributes

import "testing"

func BenchmarkAppendSelected(b *testing.B) {
	const account = `{"username":"ada.lovelace","phone":"+44 20 7946 0018","verified":true,"logins":1815,` +
		`"picture":"https://images.example.org/avatars/6f1ed002ab5595859014ebf0951522d9.png","roles":["admin","author"],` +
		`"address":{"street":"12 St James's Square","city":"London"},` +
		`"password":"$argon2id$v=19$m=65536,t=3,p=4$c29tZXNhbHRzb21lc2FsdA$RdescudvJCsgt3ubXbXdWRWJTmaaJObGRdescudvJCs",` +
		`"locale":"en-GB","plan":"pro"}`

	for name, paths := range map[string]Paths{"all": nil, "some": {"plan": nil, "address": {"city": nil}}} {
		b.Run(name, func(b *testing.B) {
			out, hidden := []byte(nil), []string{"password"}
			for b.Loop() {
				out = AppendSelected(out[:0], "", account, paths, hidden)
			}
		})
	}
}
