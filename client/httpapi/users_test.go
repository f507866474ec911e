package httpapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"
)

func TestAScanOutlastsTheTimeoutOfAnAttempt(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(time.Second)
		io.WriteString(w, `{"count":7}`)
	}))
	defer server.Close()

	c, _ := NewWithHooks(Flags{Gateway: server.URL}, 100*time.Millisecond, Hooks{Transport: server.Client().Transport})
	if n, err := CountUsers(c, url.Values{"filter": {"ada"}}); n != 7 {
		t.Errorf("got %d, %v", n, err)
	}
}
