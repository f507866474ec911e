package rest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/audit"
	"tandem/gateway/auth"
)

// isHealth tells whether a path is one that says how the gateway is, which everybody may ask.
func isHealth(path string) bool { return path == "/livez" || path == "/readyz" || path == "/healthz" }

// neededRole returns what a request needs of auth.Roles, -1 for none: health, OPTIONS and the description of the
// interface are for everybody, and so are the metrics and the console, to look at, if the settings say so.
func neededRole(c Config, method, path string) int {
	isRead := method == http.MethodGet || method == http.MethodHead
	isDocs := strings.HasPrefix(path, "/docs") || strings.HasPrefix(path, "/openapi.")
	isConsole := isOfConsole(path)
	isOpen := isDocs || path == metricsPath && c.OpenMetrics || isConsole && c.OpenConsole
	switch {
	case method == http.MethodOptions, isHealth(path), isRead && isOpen:
		return -1
	case isRead && (isConsole || path == metricsPath || strings.HasPrefix(path, usersPath)):
		return 0
	case strings.HasPrefix(path, usersPath):
		return 1
	}
	return 2
}

// basicChallenge has a browser ask for a token: its user types it as the password of any name (RFC 7617).
const basicChallenge = `Basic realm="tandem", charset="UTF-8"`

// Authorize has a handler answer only who has a token that allows it; without tokens it is the handler itself.
func Authorize(service *Service, find auth.Lookup, handler http.Handler) http.Handler {
	if find == nil {
		return handler
	}
	failures, foreign := make(chan auth.Failure), http.NewCrossOriginProtection()
	go auth.ThrottleFailures(failures)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		needed := neededRole(service.Config, r.Method, r.URL.Path)
		if needed < 0 {
			handler.ServeHTTP(w, r)
			return
		}
		sent, isThere, isBasic := auth.ParseHeader(r.Header.Get("Authorization"))
		v := auth.Decision{Status: http.StatusUnauthorized, Detail: "expected a token in the header Authorization: Bearer TOKEN", Challenge: `Bearer realm="tandem"`}
		t, wrong := auth.Token{}, error(nil)
		if isThere {
			t, wrong = find(sent)
			v = auth.Decide(t, wrong, needed)
		}
		if v.Status == 0 && isBasic && foreign.Check(r) != nil {
			v = auth.Decision{Status: http.StatusForbidden, Detail: "a page of another origin asks for this write by a browser that knows a token", Challenge: ""}
		}
		if v.Status == 0 {
			if service.Audit != nil {
				r = r.WithContext(context.WithValue(r.Context(), tokenName{}, t.Name))
			}
			if r.URL.Path == eventsPath {
				stream, end := context.WithCancel(r.Context())
				go auth.CancelWhenInvalid(stream, end, find, sent, needed)
				r = r.WithContext(stream)
			}
			handler.ServeHTTP(w, r)
			return
		}
		if v.Status == http.StatusUnauthorized {
			wait := make(chan time.Duration, 1)
			failures <- auth.Failure{Site: siteOf(addressOf(r.RemoteAddr)), Wait: wait}
			time.Sleep(<-wait)
		}
		service.Metrics.Unauthorized.WithLabelValues(fmt.Sprint(v.Status)).Inc()
		a := problem(v.Status, v.Detail, nil)
		a.challenge, a.hangUp = v.Challenge, r.ContentLength != 0
		id := requestID(r, uuid.New())
		write(w, id, &a)
		audit.RecordRejected(service.Audit, audit.NewEntry(r, t.Name, id, a.status))
	})
}
