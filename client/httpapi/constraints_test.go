package httpapi

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAwaitingAConstraintEndsWithoutProgress(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"indexes":[{}],"unreachable":[{"node":"db-1","reason":"refused"}],"uniqueRevision":1,
			"unique":[{"field":"email","state":"checking","waiting":[3,4]}]}`)
	}))
	defer server.Close()

	gateway, err := New(Flags{Gateway: server.URL}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	_, err = AwaitConstraint(gateway, "email", 1, 0, nil)
	if want := "shards [3 4]; db-1: refused"; !errors.Is(err, ErrNoProgress) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want ErrNoProgress and %q", err, want)
	}
}
