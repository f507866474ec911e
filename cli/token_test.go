package cli

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
)

// A write by filter sends its requests through the second client that it makes.
func TestEveryClientOfACommandGetsThePipedTokenAndCA(t *testing.T) {
	t.Parallel()
	gateway := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"detail":"got (%s)"}`, r.Header.Get("Authorization"))
	}))
	defer gateway.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: gateway.Certificate().Raw})

	var said strings.Builder
	Run([]string{"user", "delete", "--filter", "group = 7", "--yes", "--gateway", gateway.URL,
		"--token-file", gatewaytest.Pipe(t, "piped\n"), "--ca", gatewaytest.Pipe(t, string(ca))}, nil, &said, &said)

	if !strings.Contains(said.String(), "got (Bearer piped)") {
		t.Errorf("the gateway did not get the token: %s", &said)
	}
}
