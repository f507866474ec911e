package rest

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/admission"
	"tandem/gateway/auth"
	"tandem/gateway/front"
	"tandem/internal/host"
	"tandem/wire/api"
)

// tokenKey is the context key for the token that authorized a request.
type tokenKey struct{}

// tokenOf returns the token that authorized a request. found is false if the request needed none.
func tokenOf(r *http.Request) (token auth.Token, found bool) {
	token, found = r.Context().Value(tokenKey{}).(auth.Token)
	return token, found
}

// basicChallenge makes a browser prompt for credentials. The password is the token; the name is ignored (RFC 7617).
const basicChallenge = `Basic realm="tandem", charset="UTF-8"`

var (
	missingToken = auth.Decision{Status: http.StatusUnauthorized, Challenge: `Bearer realm="tandem"`,
		Detail: "missing token; expected the header Authorization: Bearer TOKEN"}

	crossOriginWrite = auth.Decision{Status: http.StatusForbidden,
		Detail: "a page of another origin may not write with the browser's stored credentials; use a bearer token"}
)

// requiredRole returns the lowest role that may make a request. Health checks, OPTIONS and the API documentation need
// no token. The configuration can also open the metrics and the console for reading.
func requiredRole(config Config, method, path string) int {
	isDocs := strings.HasPrefix(path, "/docs") || strings.HasPrefix(path, "/openapi.")
	isConsole := isConsolePath(path)
	isOpenConsole := isConsole && config.OpenConsole && path != sessionPath
	isOpenMetrics := path == metricsPath && config.OpenMetrics
	isOpen := isDocs || isOpenConsole || isOpenMetrics

	switch {
	case method == http.MethodOptions, isHealthPath(path), isRead(method) && isOpen:
		return auth.None
	case isRead(method) && (isConsole || path == metricsPath):
		return auth.Monitor
	case isRead(method) && (strings.HasPrefix(path, usersPath) || path == api.PrivatePath || path == api.ErasuresPath):
		return auth.Read
	case strings.HasPrefix(path, usersPath), isErasure(method, path):
		return auth.Write
	}
	return auth.Admin
}

// isErasure reports whether a request erases a user, and so needs the permission erase beside its role.
func isErasure(method, path string) bool {
	return method == http.MethodPut && strings.HasPrefix(path, api.ErasuresPath+"/")
}

// Authorize is middleware that rejects requests without a token of the required role. If lookup is nil, the gateway
// takes no tokens, and nobody needs one unless the cluster requires them.
func Authorize(service *Service, lookup auth.Lookup, next http.Handler) http.Handler {
	if lookup == nil {
		return unlessTokensRequired(service, next)
	}

	origins := http.NewCrossOriginProtection()
	failures := make(chan auth.Failure)
	go auth.ThrottleFailures(failures)

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		role := requiredRole(service.Config, r.Method, r.URL.Path)
		if role == auth.None {
			next.ServeHTTP(w, r)
			return
		}

		// Judge the token. A decision without a status allows the request.
		var token auth.Token
		decision := missingToken
		secret, present, isBasic := auth.ParseHeader(r.Header.Get("Authorization"))
		if present {
			var err error
			token, err = lookup(secret)
			decision = auth.Decide(token, err, role, isErasure(r.Method, r.URL.Path))
		}

		// A browser sends stored Basic credentials automatically, even with a request that another site's page makes.
		if decision.Status == 0 && isBasic && isCrossOriginWrite(origins, r) {
			decision = crossOriginWrite
		}

		// Pass an allowed request on, with its token.
		if decision.Status == 0 {
			r = r.WithContext(context.WithValue(r.Context(), tokenKey{}, token))
			if token.Waited {
				restartDeadline(w, r)
			}
			if r.URL.Path == eventsPath || api.IsFeedPath(r.URL.Path) { // end a stream if its token becomes invalid
				ctx, cancel := context.WithCancel(r.Context())
				go auth.CancelWhenInvalid(ctx, cancel, lookup, secret, role, token.Private)
				r = r.WithContext(ctx)
			}

			next.ServeHTTP(w, r)
			return
		}

		// Reject any other.
		code := api.CodeForbidden
		if decision.Status == http.StatusUnauthorized {
			code = api.CodeUnauthenticated

			// Slow down clients that guess tokens.
			delay := make(chan time.Duration, 1)
			failures <- auth.Failure{Client: clientKey(parseRemoteAddr(r.RemoteAddr)), Wait: delay}
			time.Sleep(<-delay)
		}
		service.Metrics.Unauthorized.WithLabelValues(strconv.Itoa(decision.Status)).Inc()

		id := publicRequestID(r, uuid.New())
		resp := problem(code, decision.Detail)
		resp.challenge = decision.Challenge
		resp.unreadBody = r.ContentLength != 0
		writeResponse(w, r, id, &resp)
		auditRejected(service.Audit, newAuditEntry(r, token.Name, id, &resp))
	})
}

// restartDeadline makes a request's deadline begin now instead of at its arrival. Otherwise a request that has waited
// for the JWT keys would be rejected as too close to its deadline. Setting RespondedAt has that effect, because
// admission.ArrivalTime never returns an earlier time.
func restartDeadline(w http.ResponseWriter, r *http.Request) {
	peer := admission.PeerOfRequest(r)
	if writer, ok := w.(front.Writer); ok {
		peer = admission.PeerOfConn(writer.Conn)
	}

	if peer != nil {
		peer.RespondedAt = host.Clock()
	}
}
