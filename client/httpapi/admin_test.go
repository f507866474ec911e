package httpapi

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"tandem/wire/api"
)

// An index that is being built counts, and an outage must not be taken for a missing index.
func TestEnabledIndexesDuringTrouble(t *testing.T) {
	for code, want := range map[string][]string{
		api.CodeIndexBuilding: {"email", "group", "name"},
		api.CodeUnavailable:   nil,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RawQuery == "" {
				w.Header().Set(api.IndexedHeader, "name")
				return
			}
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write([]byte(`{"detail":"why","code":"` + code + `"}`))
		}))
		defer server.Close()

		c, _ := New(Flags{Gateway: server.URL}, time.Minute)
		if got, err := EnabledIndexes(c); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: got %q, %v", code, got, err)
		}
	}
}
