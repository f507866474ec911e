package shard

import (
	"errors"
	"testing"
)

// Anyone can present a certificate, so its identity must either round-trip or be rejected.
func FuzzReadIdentity(f *testing.F) {
	for _, uri := range []string{"tandem://c/node/db-0", "tandem://c/gateway/", "tandem://c/king/x", "tandem:///node/x",
		"https://c/node/db-0", "tandem://c/node/db-0/x", "tandem://c/node/%2F", "", "tandem://"} {
		f.Add(uri, "")
		f.Add("https://other", uri)
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		who, err := ReadIdentity([]string{first, second})
		if err != nil {
			if !errors.Is(err, ErrIdentity) || who != (Identity{}) {
				t.Errorf("%q, %q: got %v, error %v; want no identity and ErrIdentity", first, second, who, err)
			}
			return
		}
		if again, err := ReadIdentity([]string{who.String()}); again != who || err != nil {
			t.Errorf("%v is read as %v: %v", who, again, err)
		}
		if Unentitled(who, who.Cluster+"x", who.Role, who.Name) == "" {
			t.Errorf("%v may act in another cluster", who)
		}
	})
}
