package apitest

import (
	"net/http"
	"sync"
	"testing"

	"tandem/gateway/judge"
)

// validator loads the OpenAPI description once. The path works for tests in any package next to this one.
var validator = sync.OnceValues(func() (judge.Judge, error) { return judge.Load("../rest/page/openapi.yaml") })

// CheckDescribed validates a request and its response against the OpenAPI description. Client calls it for every
// request.
func CheckDescribed(t testing.TB, request *http.Request, body string, got Result) {
	t.Helper()

	v, err := validator()
	if err == nil {
		exchange := judge.Exchange{Request: request, Sent: body, Status: got.Status, Header: got.Header, Body: got.Body}
		err = judge.Check(v, exchange)
	}
	if err != nil {
		t.Error(err)
	}
}
