package rest

import (
	"net/http"

	"github.com/google/uuid"

	"tandem/gateway/admin"
	"tandem/gateway/auth"
	"tandem/router"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// unlessTokensRequired is the middleware of a gateway that takes no tokens. While its cluster requires them, it refuses
// every request that would need one (rule R116). The status is 503, so that clients move on to another gateway.
func unlessTokensRequired(service *Service, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		set := service.Router.Views.Load()

		// Requests for users wait for the router's links, which know the answer. These would reach the nodes sooner.
		if !set.Heard && requiredRole(service.Config, r.Method, r.URL.Path) == auth.Admin {
			set = router.AwaitStart(service.Router)
		}
		if !set.Auth.Required || requiredRole(service.Config, r.Method, r.URL.Path) == auth.None {
			next.ServeHTTP(w, r)
			return
		}

		resp := problem(api.CodeUnavailable, router.ErrTokensRequired.Error())
		resp.unreadBody = r.ContentLength != 0
		writeResponse(w, r, publicRequestID(r, uuid.New()), &resp)
	})
}

// allowAnonymous handles DELETE /admin/token-requirement.
func allowAnonymous(service *Service, _ *call) response {
	survey := admin.SurveyIndexes(clusterOf(service), false, "")
	return changeResponse(admin.SendIndexChange(survey, "TOKENS "+textapi.TokensOptional))
}

// changeResponse returns the response to a change of the cluster state that has nothing to report but its success.
func changeResponse(result textapi.IndexResult) response {
	if result.Code != "" {
		return changeProblem(textapi.ChangeResult{Code: result.Code, Error: result.Error})
	}

	return response{status: http.StatusNoContent}
}
