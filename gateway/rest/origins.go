package rest

import (
	"net/http"
	"strings"
	"time"

	"github.com/rs/cors"
)

// AllowOrigins is CORS middleware that lets pages from the given origins call the API; * allows all. It does not allow
// credentials that the browser stores. Without origins, it returns next itself.
func AllowOrigins(origins []string, next http.Handler) http.Handler {
	if len(origins) == 0 {
		return next
	}

	withCORS := cors.New(cors.Options{
		AllowedOrigins: origins,
		AllowedMethods: []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch,
			http.MethodDelete},
		AllowedHeaders: []string{"*"},
		ExposedHeaders: []string{"Content-Location", "ETag", "Link", "Location", "Preference-Applied", "Retry-After",
			"Tandem-Disconnected", "Tandem-Incarnation", "Tandem-Nodes-Touched", "Tandem-Read-From", "Tandem-Scan",
			"Tandem-Shards", "Tandem-Source", "Tandem-Stamp", "Tandem-Warning", "X-Request-Id", "X-Total-Count"},
		MaxAge:             int(time.Hour / time.Second),
		OptionsPassthrough: true, // pass preflight requests on to serveOptions
	}).Handler(next)

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		echoed := 0
		for _, name := range [...]string{"Origin", "Access-Control-Request-Method", "Access-Control-Request-Headers"} {
			for _, value := range r.Header[name] {
				echoed += len(name) + len(value)
			}
		}

		handler := withCORS
		if echoed > maxEchoedBytes {
			handler = next
		}
		handler.ServeHTTP(w, r)
	})
}

// maxEchoedBytes limits the request headers that CORS repeats in the response, which must fit in a proxy's buffer.
const maxEchoedBytes = 2 << 10

// ownPageHeader marks the requests of the console and the API documentation. A page of another origin cannot forge it:
// to add a header to a request with stored credentials, that page needs a CORS preflight that allows credentials, which
// AllowOrigins never does.
const ownPageHeader = "Tandem-Page"

// isCrossOriginWrite reports whether a browser sent a write for a page of another origin.
func isCrossOriginWrite(origins *http.CrossOriginProtection, r *http.Request) bool {
	if origins.Check(r) == nil {
		return false
	}
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return true
	}

	// Over plain HTTP, browsers send Origin but not Sec-Fetch-Site. origins.Check has then compared Origin with Host,
	// which a proxy may have replaced, so compare Origin with X-Forwarded-Host too.
	_, originHost, _ := strings.Cut(r.Header.Get("Origin"), "://")
	forwardedHost, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	isSameHost := originHost != "" && strings.EqualFold(originHost, strings.TrimSpace(forwardedHost))

	return !isSameHost && r.Header.Get(ownPageHeader) == ""
}
