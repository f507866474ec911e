package rest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tandem/client/httpapi"
	"tandem/internal/host"
	"tandem/wire/api"
)

func TestOnlyABulkClientWaitsForItsTurn(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)

	yielded := make(chan bool, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		c := newCall(w, req, "", [16]byte{})
		c.start, c.yielded = host.Clock(), -1
		serve := queryUsers
		if req.Header.Get("Content-Type") == api.NDJSON {
			serve = writeBatch
		}
		_, _ = w.Write(admitted(serve)(r.service, c).body)
		yielded <- c.yielded >= 0
	}))
	defer server.Close()

	plain, _ := httpapi.New(httpapi.Flags{Gateway: server.URL}, ample)
	bulk, _ := httpapi.NewBulk(httpapi.Flags{Gateway: server.URL}, ample)
	for want, client := range map[bool]httpapi.Client{false: plain, true: bulk} {
		_, err := httpapi.PostBatch(client, strings.NewReader(`{"op":"delete","user":{"id":"ada"}}`), 1)
		if got := <-yielded; err != nil || got != want {
			t.Errorf("batch: took a turn: %v, want %v; error: %v", got, want, err)
		}

		_, _, err = httpapi.ReadUsers(client, nil)
		if got := <-yielded; err != nil || got != want {
			t.Errorf("list: took a turn: %v, want %v; error: %v", got, want, err)
		}
	}
}

func TestSpellingsOfThePriorityHeader(t *testing.T) {
	for value, want := range map[string]bool{"u=7": true, "u=7, i": true, "i=?0,u=7;x=1": true, "u=3, u=7": true,
		"u=7, u=3": false, "u=70": false, "i;u=7": false, "": false} {
		if got := isBulk(&call{req: &http.Request{Header: http.Header{"Priority": {value}}}}); got != want {
			t.Errorf("Priority: %s: got bulk = %v", value, got)
		}
	}
}
