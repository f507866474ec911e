package rest

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/front"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
)

func TestOptionsOfTheServer(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	handler := Routes(r.service)
	if !front.NewHTTPServer(handler, slog.New(slog.DiscardHandler)).DisableGeneralOptionsHandler {
		t.Error("the library answers OPTIONS *")
	}
	request, w := httptest.NewRequest("OPTIONS", "/", nil), httptest.NewRecorder()
	request.URL.Path = "*"
	handler.ServeHTTP(w, request)
	h := w.Result().Header
	if w.Code != 204 || h.Get("Allow") == "" || h.Get("X-Request-Id") == "" || h.Get("Tandem-Nodes-Touched") != "0" {
		t.Errorf("%d %v", w.Code, h)
	}
}

// body is a request body that runs a function when it is read.
type body func()

func (b body) Read([]byte) (int, error) { b(); return 0, io.EOF }

func TestPanicsAreCounted(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	handler, w := Routes(r.service), httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest("POST", "/api/user", body(func() { panic("xyzzy") })))
	gatewaytest.CheckProblem(t, gatewaytest.Result{Status: w.Code, Header: w.Result().Header, Body: w.Body.String()})
	if w.Code != 500 || strings.Contains(w.Body.String(), "xyzzy") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	func() {
		defer func() {
			if cause := recover(); cause != http.ErrAbortHandler {
				t.Errorf("%v came through, expected the abort", cause)
			}
		}()
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/api/user",
			body(func() { panic(http.ErrAbortHandler) })))
	}()
	if got := r.Must(200, "GET", "/metrics", "").Body; !strings.Contains(got, "tandem_panics_total 1\n") {
		t.Error("the panics are not counted, or the abort is one")
	}
}

// TestSlowUploadDoesNotUseTheDeadline checks that the deadline begins after the body has arrived.
func TestSlowUploadDoesNotUseTheDeadline(t *testing.T) {
	t.Parallel()
	checkDeadlineBeginsAfterPause(t, func(r *rig, pause func()) {
		in, out := io.Pipe()
		go func() {
			_, _ = io.WriteString(out, ada[:10])
			pause()
			_, _ = io.WriteString(out, ada[10:])
			out.Close()
		}()

		response, err := http.Post(r.URL+"/api/user/", "application/json", in)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if response.StatusCode != 201 {
			t.Fatalf("got status %d", response.StatusCode)
		}
	})
}

// checkDeadlineBeginsAfterPause runs a write that pauses once. It examines the deadline that the node gets, because the
// write could miss one that is short enough to wait out.
func checkDeadlineBeginsAfterPause(t *testing.T, write func(r *rig, pause func())) {
	connecting := host.Clock()
	const deadline = 8 * time.Second // less than shard.WriteLife, which would hide it
	r := newRig(t, deadline, ample)  // so an attempt has the request's deadline

	// The gateway may underestimate a node's clock by the round trip that has measured it, and the time of a request's
	// arrival by a tick of the kernel.
	maxError := time.Duration(host.Clock()-connecting) + brief/4
	resumed := make(chan int64, 1)
	write(r, func() {
		time.Sleep(maxError + brief)
		resumed <- host.Clock()
	})

	began := writesSeen(r)[0].Deadline - fake.ClockOffset - int64(deadline)
	if early := time.Duration(<-resumed - began); early > maxError {
		t.Errorf("the deadline began %v before the pause ended", early)
	}
}

func TestInvalidQueries(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for query, fields := range map[string][]string{"limit=%zz": {}, "a;b": {}, "limit=0&offset=x": {"offset", "limit"},
		"after=%00": {"after"}} {
		if got := gatewaytest.CheckProblem(t, r.Must(400, "GET", "/api/user?"+query, "")); !slices.Equal(got, fields) {
			t.Errorf("%s names %q", query, got)
		}
	}
}

func TestBodiesByStatus(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for text, status := range map[string]int{`[1,`: 400, `"x" y`: 400, `"x" "y"`: 400, `[] {}`: 400, `{"a":1} x`: 400,
		`nul`: 400, `[1]`: 422, `"x"`: 422, " 7\n": 422, `null`: 422, `{}`: 422} {
		for _, method := range []string{"POST", "PUT"} {
			got := r.Must(status, method, "/api/user", text)
			if status == 400 && !strings.Contains(got.Body, "byte") {
				t.Errorf("%s names no byte: %s", text, got.Body)
			}
		}
	}
	deep := `{"x":` + strings.Repeat("[", 8000) + strings.Repeat("]", 8000) + `,"name":"n","email":"e","group":1}`
	if got := gatewaytest.CheckProblem(t, r.Must(422, "POST", "/api/user", deep)); !slices.Equal(got, []string{"x"}) {
		t.Errorf("a deep nest names %q", got)
	}
}
