package rest

import (
	"net/http"
	"time"

	"github.com/rs/cors"
)

// AllowOrigins has browsers let pages of these origins use a handler, * for all; without any it is the handler itself.
// No credentials are asked for: there are none.
func AllowOrigins(origins []string, handler http.Handler) http.Handler {
	if len(origins) == 0 {
		return handler
	}
	return cors.New(cors.Options{
		AllowedOrigins: origins,
		AllowedMethods: []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch,
			http.MethodDelete},
		AllowedHeaders: []string{"*"},
		ExposedHeaders: []string{"Content-Location", "ETag", "Link", "Location", "Preference-Applied", "Retry-After",
			"Tandem-Nodes-Touched", "X-Request-Id", "X-Total-Count"},
		MaxAge:             int(time.Hour / time.Second),
		OptionsPassthrough: true, // so that a preflight is answered as every OPTIONS is
	}).Handler(handler)
}
