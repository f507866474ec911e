package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestAWrongURLHasNoListOfPrivateKeys(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()

	c, _ := NewWithHooks(Flags{Gateway: server.URL}, time.Minute, Hooks{Transport: server.Client().Transport})
	if _, err := PrivateKeys(c); err == nil {
		t.Error("a wrong URL passes for a cluster without private attributes")
	}
}
