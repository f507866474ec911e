package rest

import (
	"net/http"

	"github.com/google/uuid"
	"github.com/rs/cors"

	"tandem/wire/api"
)

const crossOriginDetail = "a page of another origin may not write to a gateway without tokens; if the page is yours, " +
	"add its origin to the gateway's --cors-origins (TANDEM_CORS_ORIGINS)"

// RefuseWebPages is middleware for a gateway without tokens, which a browser would otherwise let any page use. hosts
// are from api.AllowedHosts, and origins are those of AllowOrigins.
func RefuseWebPages(service *Service, hosts, origins []string, next http.Handler) http.Handler {
	protection := http.NewCrossOriginProtection()

	// protection knows no wildcards, so let the CORS library match the origins. To that, an empty list means all.
	trusted := cors.New(cors.Options{AllowedOrigins: origins})
	trustsSome := len(origins) > 0

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Monitors use whatever name their discovery has found, and their routes reveal no user.
		isMonitoring := isHealthPath(r.URL.Path) || r.URL.Path == metricsPath
		foreign := api.ForeignHost(r, hosts)

		var resp *response
		switch {
		case foreign != "" && !isMonitoring:
			resp = newProblem(api.CodeForeignHost, api.ForeignHostDetail(foreign))
		case isCrossOriginWrite(protection, r) && !(trustsSome && trusted.OriginAllowed(r)):
			resp = newProblem(api.CodeForbidden, crossOriginDetail)
		default:
			next.ServeHTTP(w, r)
			return
		}

		service.Metrics.Unauthorized.WithLabelValues("403").Inc()
		id := publicRequestID(r, uuid.New())
		resp.unreadBody = r.ContentLength != 0
		writeResponse(w, r, id, resp)
		auditRejected(service.Audit, newAuditEntry(r, "", id, resp))
	})
}
