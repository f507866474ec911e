package main

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/wire/api"
)

// The stand-in has no constraint, so the example ends after its first request.
func TestRunUsesAdminEnv(t *testing.T) {
	gateway := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer secret" {
			t.Errorf("got the token %q", got)
		}
		w.Header().Set(api.UniqueHeader, api.FormatUniqueFields(nil))
		fmt.Fprintln(w, `{"count":0}`)
	}))
	defer gateway.Close()

	t.Setenv("TANDEM_TOKEN", "")
	for variable, content := range map[string][]byte{
		"TANDEM_TOKEN_FILE": []byte("secret\n"),
		"TANDEM_CA":         pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: gateway.Certificate().Raw}),
	} {
		path := filepath.Join(t.TempDir(), variable)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(variable, path)
	}

	err := run(gateway.URL+"/, "+gateway.URL, "", "")
	if err == nil || !strings.Contains(err.Error(), "accepts duplicate emails") {
		t.Errorf("got %v, want the advice to make emails unique", err)
	}
}
