package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/gateway/gatewaytest/ports"
)

// fill creates users as bench fill does.
func fill(baseURL string, seed, first, users uint64, connections int) error {
	return Fill(context.Background(), target.Service{URL: baseURL},
		FillSettings{Seed: seed, First: first, Count: users, Connections: connections, BatchSize: 1})
}

// Only the lines of a batch that get 503 are retried.
func TestFillInBatches(t *testing.T) {
	seen, requests := map[workload.User]int{}, 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lines := json.NewDecoder(r.Body)
		for requests++; lines.More(); {
			line := struct {
				Op   string
				User workload.User
			}{}
			if err := lines.Decode(&line); err != nil || line.Op != "create" || r.URL.Path != "/api/user/batch" {
				w.WriteHeader(400)
				return
			}
			status := 201
			if seen[line.User]++; line.User == workload.MakeUser(3, 25) && seen[line.User] < 3 {
				status = 503
			} else if seen[line.User] > 1 {
				status = 409 // the previous attempt succeeded after all
			}
			fmt.Fprintf(w, "{\"status\":%d}\n", status)
		}
	}))
	defer server.Close()
	service := target.Service{URL: server.URL}
	if err := Fill(t.Context(), service, FillSettings{Seed: 3, First: 20, Count: 25, Connections: 1, BatchSize: 10}); err != nil || len(seen) != 25 || requests != 5 {
		t.Errorf("got error %v, %d users and %d requests; want no error, 25 users and 5 requests", err, len(seen), requests)
	}
	if err := Fill(t.Context(), service, FillSettings{Seed: 3, First: 40, Count: 6, Connections: 1, BatchSize: 10}); !errors.Is(err, errFill) ||
		!strings.Contains(err.Error(), "5 failed with: status 409") ||
		!strings.Contains(err.Error(), "--first 46 or another --seed") {
		t.Errorf("existing users: got error %v, want 5 conflicts and advice to use --first 46", err)
	}
}

func TestFillReportsWhatFailed(t *testing.T) {
	made := make(chan workload.User, 100)
	var busy atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var u workload.User
		body, _ := io.ReadAll(r.Body)
		if json.Unmarshal(body, &u) != nil || r.URL.Path != "/api/user/" || r.Method != "POST" {
			w.WriteHeader(400)
			return
		}
		if u == workload.MakeUser(3, 25) && !busy.Swap(true) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if u == workload.MakeUser(3, 25) {
			w.WriteHeader(http.StatusConflict)
			return
		}
		made <- u
		w.WriteHeader(http.StatusCreated)
		if u == workload.MakeUser(3, 12) {
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	if err := fill(server.URL+"/", 3, 20, 30, 4); err != nil || len(made) != 29 {
		t.Errorf("got error %v and %d users, want no error and 29 users", err, len(made))
	}
	if err := fill(server.URL, 3, 25, 1, 4); !errors.Is(err, errFill) ||
		!strings.Contains(err.Error(), "1 failed with: status 409") {
		t.Errorf("existing user: got error %v, want 1 conflict", err)
	}
	if err := fill(server.URL, 3, 10, 5, 4); !errors.Is(err, errFill) || !strings.Contains(err.Error(), "1 failed") {
		t.Errorf("truncated response: got error %v, want 1 failure", err)
	}
	if err := fill("http://"+ports.Reserve(t), 3, 0, 5, 2); !errors.Is(err, errFill) || !strings.Contains(err.Error(), "5 failed") {
		t.Errorf("server closed: got error %v, want 5 failures", err)
	}
}
