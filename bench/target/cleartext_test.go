package target

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestCredentialsForAnotherMachineNeedAScheme(t *testing.T) {
	for _, access := range []AccessFlags{{}, {Token: "secret"}, {Header: []string{"X-Key: secret"}}} {
		hasSecret := access.Token != "" || access.Header != nil
		for url, isExposed := range map[string]bool{"gateway:8080": true, "http://gateway:8080": false, "localhost:8080": false} {
			if _, err := NewService("--target", url, access, DialectFlags{}); (err != nil) != (hasSecret && isExposed) {
				t.Errorf("%s with %+v: got %v", url, access, err)
			}
		}
	}
}

func TestLinksDoNotTakeCredentialsOutOfTLS(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	service, err := NewService("--target", "https://"+server.Listener.Addr().String(), AccessFlags{Token: "secret"}, DialectFlags{})
	if err != nil {
		t.Fatal(err)
	}
	c := NewClient(service, 1, false, time.Minute, time.Now())
	defer c.Close()

	if _, _, err := Fetch(c, http.MethodGet, server.URL, time.Minute); err == nil || !strings.Contains(err.Error(), "from https to http") {
		t.Errorf("got %v, want a refusal", err)
	}
}
