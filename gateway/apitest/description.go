package apitest

import (
	"net/http"
	"sync"
	"testing"

	"tandem/gateway/judge"
)

// described returns the judge by the description. The path is relative to the test, in a sibling directory.
var described = sync.OnceValues(func() (judge.Judge, error) { return judge.By("../rest/page/openapi.yaml") })

// CheckDescribed holds an answer and its request against the description. Every answer that a Client gets
// goes through here.
func CheckDescribed(t testing.TB, asked *http.Request, body string, got Result) {
	t.Helper()
	by, err := described()
	if err == nil {
		err = judge.Check(by, judge.Exchange{Request: asked, Sent: body, Status: got.Status, Header: got.Header, Body: got.Body})
	}
	if err != nil {
		t.Error(err)
	}
}
