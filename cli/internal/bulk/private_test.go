package bulk

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/client/httpapi"
)

func TestSeveralAttributesBecomePrivateAtOnce(t *testing.T) {
	t.Parallel()
	meeting := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select { // neither request ends before the other has arrived
		case meeting <- struct{}{}:
		case <-meeting:
		case <-r.Context().Done():
		}
		if strings.HasSuffix(r.URL.Path, "/refused") {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = w.Write([]byte(`{"keys":["password"]}`))
	}))
	defer server.Close()

	c, _ := httpapi.New(httpapi.Flags{Gateway: server.URL}, 10*time.Second)
	if errs := MakePrivate(c, []string{"refused", "password"}); errs[0] == nil || errs[1] != nil {
		t.Errorf("got the errors %v, want only the first", errs)
	}
}
