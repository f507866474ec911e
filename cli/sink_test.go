package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"tandem/wire/api"
)

// retentionWarning is a log that is closed by that warning.
type retentionWarning chan struct{}

func (w retentionWarning) Write(text []byte) (int, error) {
	if strings.HasPrefix(string(text), "warning: no events are kept on db-1, so an outage") {
		close(w)
	}

	return len(text), nil
}

func TestSinkWarnsWithoutRetention(t *testing.T) {
	t.Parallel()
	brokers, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer brokers.Close()

	waiting, cancel := context.WithTimeout(t.Context(), ample)
	defer cancel()
	warned := make(retentionWarning)
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/status" {
			_ = json.NewEncoder(w).Encode(api.Overview{Health: "healthy", Nodes: []api.NodeOverview{
				{Name: "db-0", Leads: 1, EventRetention: "1h"}, {Name: "db-1", Leads: 1, EventRetention: api.NoRetention}}})
			return
		}

		select {
		case <-warned:
		case <-waiting.Done():
			t.Error("the sink did not warn")
		}
		w.WriteHeader(http.StatusGone)
	}))
	defer gateway.Close()

	args := []string{"sink", "--gateway", gateway.URL, "--kafka", brokers.ListenAddrs()[0]}
	if code := Run(args, nil, warned, warned); code != exitSinkGap {
		t.Errorf("got the exit code %d, want that of a gap", code)
	}
}
