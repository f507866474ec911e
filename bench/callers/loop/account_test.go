package loop

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"testing"
)

func account(n, logins int) User {
	return asAccount(SmallUser(n, 0), AppendAccount(nil, uint64(n), logins), logins)
}

func TestAccountsAreRealistic(t *testing.T) {
	const count = 500
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	for n := range count {
		u := account(n, 7)
		text := AppendJSON(nil, u)
		if !json.Valid(text) || len(text) < AccountBytes-20 || len(text) > AccountBytes+20 {
			t.Fatalf("%d bytes: %s", len(text), text)
		}
		if Check(u, account(n, 7)) != nil || Check(u, account(n, 8)) == nil {
			t.Fatalf("account %d does not depend on exactly its number and version", n)
		}
		_, _ = packer.Write(text)
	}

	_ = packer.Close()
	if each := packed.Len() / count; each < AccountBytes/5 {
		t.Errorf("an account compresses to %d bytes", each)
	}
}
