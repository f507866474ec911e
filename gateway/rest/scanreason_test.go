package rest

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/gateway/auth"
	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

func TestAScanHasAReasonAndIsCounted(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)

	for query, want := range map[string]string{
		"filter=attributes.%C3%A5r=1": "missing_index; an index on attributes.%C3%A5r would serve it",
		"attributes.org=a&scan=true":  "missing_index; an index on attributes.org would serve it",
		"filter=group=7":              "missing_index; an index on group would serve it",
		"filter=id=a":                 "",
		"":                            "",
	} {
		for _, path := range []string{"/api/user?", "/api/user/count?"} {
			if got := r.Must(200, "GET", path+query, "").Header.Get(api.ScanHeader); got != want {
				t.Errorf("%s%s: got %q, want %q", path, query, got, want)
			}
		}
	}
	r.Must(400, "GET", "/api/user?attributes.org=a&scan=false", "")

	metrics := r.Must(200, "GET", "/metrics", "").Body
	for _, want := range []string{`{reason="missing_index"} 6`, `{reason="too_broad"} 0`} {
		if !strings.Contains(metrics, "tandem_scans_total"+want+"\n") {
			t.Errorf("the metrics lack tandem_scans_total%s", want)
		}
	}
}

func TestAUniqueFieldInAnORNeedsNoIndex(t *testing.T) {
	t.Parallel()
	r := newUniqueRig(t)

	got := r.Must(400, "GET", "/api/user?scan=false&filter=email=a+OR+name=a", "").Header.Get(api.ScanHeader)
	if want := "missing_index; an index on name would serve it"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAScanIsRefusedBeforeItIsAdmitted(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	for range cap(r.service.slots[router.CostScan]) {
		r.service.slots[router.CostScan] <- struct{}{}
	}

	// The last one scans only after the nodes have reported that its index is missing.
	for _, query := range []string{"filter=name=a", "attributes.org=a", "filter=group=7"} {
		for _, path := range []string{"/api/user?scan=false&", "/api/user/count?scan=false&"} {
			got := r.Must(400, "GET", path+query, "")
			if !hasCode(got.Body, api.CodeScanRefused) || !strings.Contains(got.Body, "would serve it") {
				t.Errorf("%s%s: got %s", path, query, got.Body)
			}
			if header := got.Header.Get(api.ScanHeader); !strings.HasPrefix(header, "missing_index; ") {
				t.Errorf("%s%s: got the reason %q", path, query, header)
			}
		}
	}

	if got := r.Must(400, "GET", "/api/user?scan=no", "").Body; !hasCode(got, api.CodeInvalidParameter) {
		t.Errorf("scan=no: got %s", got)
	}
}

func TestOtherSourcesServeAQueryThatForbidsScans(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.store.AddIndexes(shard.GroupIndex)
	r.Must(201, "POST", "/api/user", account("a", "a@x", "a"))
	r.Must(201, "POST", "/api/user", account("b", "b@x", "b"))

	for _, query := range []string{"", "filter=group=1", "filter=id=(a+OR+b)"} {
		if _, links, _ := r.page("/api/user?scan=false&limit=1&" + query); !strings.Contains(links["next"], "scan=false") {
			t.Errorf("%s: got the next page %q", query, links["next"])
		}
	}
}

func TestAReasonRevealsNothingOfAPrivateAttribute(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.nodes[0].Send(&wire.Message{Kind: wire.Private, Revision: 1, Text: "pin"})
	if !fake.Eventually(func() bool { return r.service.Router.Views.Load().Private.Revision == 1 }) {
		t.Fatal("the gateway did not learn the private attribute")
	}

	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(hashed("r")+" read a\n"+hashed("p")+" read+private b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	handler := guarded(t, r.service, auth.Config{Tokens: tokens}, Routes(r.service))

	for _, query := range []string{"filter=attributes.pin=1", "filter=name=a+OR+attributes.pin.b=1&scan=false",
		"attributes.pin=1&scan=false", "order_by=attributes.pin.b&scan=false&include=private"} {
		for token, isAllowed := range map[string]bool{"r": false, "p": true} {
			w, request := httptest.NewRecorder(), httptest.NewRequest("GET", "/api/user?"+query, nil)
			request.Header.Set("Authorization", "Bearer "+token)
			handler.ServeHTTP(w, request)

			if isForbidden := w.Code == 403; isForbidden == isAllowed {
				t.Errorf("%s with the token %s: got %d %s", query, token, w.Code, w.Body)
			}
			if reason := w.Header().Get(api.ScanHeader); (reason != "") != isAllowed {
				t.Errorf("%s with the token %s: got the reason %q", query, token, reason)
			}
		}
	}
}

func TestAPageOfAnotherOriginMayReadTheReason(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)

	w, request := httptest.NewRecorder(), httptest.NewRequest("GET", "/api/user?q=a", nil)
	request.Header.Set("Origin", "https://app.example")
	AllowOrigins([]string{"*"}, Routes(r.service)).ServeHTTP(w, request)
	if got := w.Header().Get("Access-Control-Expose-Headers"); !strings.Contains(got, api.ScanHeader) {
		t.Errorf("got %q", got)
	}
}
