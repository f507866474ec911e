package rest

import (
	"net/http"
	"strings"
)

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
