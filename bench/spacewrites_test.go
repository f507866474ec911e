package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/bench/target"
)

func TestTheGuaranteeOnSpaceCanFail(t *testing.T) {
	for name, c := range map[string]struct {
		restMiB, writingMiB int64
		holds               bool
	}{"within it": {4, 12, true}, "too much at rest": {6, 6, false}, "too much under writes": {4, 14, false}} {
		dir := t.TempDir()
		file, err := os.Create(filepath.Join(dir, "data"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		_ = file.Truncate(c.restMiB << 20)

		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = file.Truncate(c.writingMiB << 20)
			w.WriteHeader(http.StatusCreated)
			_, _ = w.Write([]byte(`{"id":"a"}`))
		}))
		defer server.Close()

		err = watchSpace(t.Context(), spaceCommand{Users: 1000, Rate: 1, Write: time.Second},
			filledCluster{service: target.Service{URL: server.URL}, dirs: []string{dir}, json: 1 << 20})
		if (err == nil) != c.holds {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
