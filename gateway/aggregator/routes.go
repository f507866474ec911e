package aggregator

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/gateway/aggregator/fold"
	"tandem/gateway/forward"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
	"tandem/wire/certs"
)

// monitoringRoutes returns /metrics and /readyz, the routes that reveal no user data.
func monitoringRoutes(l loop) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(l.metrics.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /readyz", readinessHandler(l))
	mux.HandleFunc("/", rejectUnknown)

	return mux
}

// allRoutes adds the users and purges. hosts are from api.AllowedHosts.
func allRoutes(l loop, hosts []string) *http.ServeMux {
	mux := monitoringRoutes(l)
	mux.HandleFunc("GET /api/user/{id}", refuseForeignHosts(l, hosts, userHandler(l)))
	mux.HandleFunc("PUT /purge/{id}", refuseForeignHosts(l, hosts, purgeHandler(l)))
	mux.HandleFunc("GET /api/user", rejectList)
	mux.HandleFunc("GET /api/user/{$}", rejectList)

	return mux
}

// closeAfterBody ends a connection after any request whose end a proxy could see elsewhere (RFC 9112, section 6.1).
// Gateways send neither bodies nor HTTP/1.0.
func closeAfterBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TransferEncoding != nil || !r.ProtoAtLeast(1, 1) {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// ask queries the loop, and sets the response headers from which a gateway learns this aggregator's partition, its
// cluster, and whether the answer is stale. If the request is canceled before the loop replies, ask aborts the handler.
func ask(l loop, w http.ResponseWriter, r *http.Request, q query) answer {
	q.reply = make(chan answer, 1)

	for queries := l.queries; ; queries = nil {
		select {
		case queries <- q:
		case <-r.Context().Done():
			panic(http.ErrAbortHandler)

		case a := <-q.reply:
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set(api.PartitionHeader, a.position.Partition.String())
			w.Header().Set(api.PrivateHeader, a.position.Private)
			if a.position.Token != "" {
				w.Header().Set(api.IncarnationHeader, a.position.Incarnation)
			}
			if a.stale {
				w.Header().Set(api.DisconnectedHeader, "true")
			}
			return a
		}
	}
}

// refuseForeignHosts is middleware that refuses a request that may come from a web page.
func refuseForeignHosts(l loop, hosts []string, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if foreign := api.ForeignHost(r, hosts); foreign != "" && !l.certs.On() {
			writeProblem(w, api.CodeForeignHost, api.ForeignHostDetail(foreign))
			return
		}

		next(w, r)
	}
}

// userHandler returns the handler of GET /api/user/{id}.
func userHandler(l loop) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		withMeta := r.URL.RawQuery == forward.MetaQuery
		if r.URL.RawQuery != "" && !withMeta {
			writeProblem(w, api.CodeInvalidParameter, onlyByID)
			return
		}

		id := r.PathValue("id")
		a := ask(l, w, r, query{id: id})

		switch a.result {
		case fold.Found:
			if withMeta && a.user.Updated == 0 { // the cluster may know times that the feed has not sent
				writeProblem(w, api.CodeUnavailable, "this aggregator has no times of the user; read it at a gateway")
				return
			}

			// A malformed incarnation (cluster id) needs no handling here: a gateway discards any response whose
			// incarnation differs from its own cluster's.
			incarnation, _ := uuid.Parse(a.position.Incarnation)
			version := shard.Position{Epoch: a.user.Epoch, LSN: a.user.LSN}
			tag := api.EntityTag{Position: version, Suffix: shard.TagSuffix(incarnation)}
			etag, body := string(api.AppendTag(nil, tag)), a.user.JSON
			if withMeta {
				body = addMeta(a.user, etag)
			}
			w.Header().Set("Etag", etag)
			_, _ = io.WriteString(w, body+"\n") // fails only if the client is gone

		case fold.Missing:
			writeProblem(w, api.CodeUserNotFound, "user "+id+" not found")
		case fold.Incomplete:
			writeProblem(w, api.CodeUnavailable, "this aggregator is still copying the user's shard from the "+
				"cluster; retry later")
		case fold.Foreign:
			writeProblem(w, api.CodeWrongPartition, "the user is not in partition "+a.position.Partition.String())
		}
	}
}

// addMeta returns a user's JSON with its meta, as a gateway encodes it.
func addMeta(user fold.User, etag string) string {
	meta, _ := json.Marshal(api.Meta{ETag: etag, Created: wire.FormatTime(user.Created), // strings cannot fail
		Updated: wire.FormatTime(user.Updated)})

	return strings.TrimSuffix(user.JSON, "}") + `,"meta":` + string(meta) + "}"
}

// onlyByID is the error for a list request, and for a read by id with other query parameters, which would otherwise be
// silently ignored.
const onlyByID = "an aggregator only reads users by id; send lists and filters to a gateway"

func rejectList(w http.ResponseWriter, _ *http.Request) {
	writeProblem(w, api.CodeInvalidParameter, onlyByID)
}

// rejectUnknown handles the requests that match no route, to which http.ServeMux would respond in plain text.
func rejectUnknown(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		writeProblem(w, api.CodePathNotFound, "no resource at "+r.URL.Path)
		return
	}

	w.Header().Set("Allow", "GET, HEAD")
	writeProblem(w, api.CodeMethodNotAllowed, "an aggregator is read-only; send writes to a gateway")
}

func writeProblem(w http.ResponseWriter, code, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(api.CodeStatuses[code])
	_, _ = w.Write(api.EncodeProblem(code, detail, nil))
}

// readinessHandler returns the handler of GET /readyz. Readiness does not control routing: gateways also read from an
// aggregator that is not ready.
func readinessHandler(l loop) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		readiness := ask(l, w, r, query{}).readiness
		readiness.Expires = certs.Expiries(l.certs, nil)
		if !readiness.Ready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}

		_ = json.NewEncoder(w).Encode(readiness)
	}
}
