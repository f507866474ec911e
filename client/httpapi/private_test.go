package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/internal/api"
)

func TestAnEarlierGatewayIsToldFromAWrongURL(t *testing.T) {
	t.Parallel()
	routes := http.NewServeMux()
	routes.HandleFunc("/api/user/count", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"count":0}`) })
	server := httptest.NewServer(routes)
	defer server.Close()
	hooks := Hooks{Transport: server.Client().Transport}

	c, _ := NewWithHooks(Flags{Gateway: server.URL}, time.Minute, hooks)
	if keys, err := PrivateKeys(c); keys != nil || err != nil {
		t.Errorf("got %v, %v; want no keys", keys, err)
	}
	_, lossErr := AcceptLoss(c, api.LossRequest{})
	for _, err := range []error{lossErr, SetPrivate(c, "password", true)} {
		if !strings.Contains(fmt.Sprint(err), "upgrade it") {
			t.Errorf("got %v, want advice to upgrade", err)
		}
	}

	c, _ = NewWithHooks(Flags{Gateway: server.URL + "/wrong"}, time.Minute, hooks)
	if _, err := PrivateKeys(c); err == nil {
		t.Error("a wrong URL passes for a cluster without private attributes")
	}
}
