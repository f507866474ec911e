package tandem

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCallerContinuesAfterAnError(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Method == http.MethodPost {
			w.WriteHeader(http.StatusConflict)
		}
		_, _ = io.WriteString(w, r.URL.Path+string(body))
	}))
	defer server.Close()

	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := newCaller(conn)

	if err := c.Create(t.Context(), "a", []byte("{}")); err == nil || !strings.Contains(err.Error(), "409") {
		t.Errorf("create: got %v, want status 409", err)
	}
	if err := c.Update(t.Context(), "a", []byte("{}")); err != nil {
		t.Errorf("update: %v", err)
	}
	if got, err := c.Read(t.Context(), "a"); err != nil || string(got) != "/api/user/a" {
		t.Errorf("read: got %q, %v", got, err)
	}
}
