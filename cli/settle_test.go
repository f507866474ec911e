package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"tandem/gateway/rest"
	"tandem/wire/api"
)

// A proxy holds back a command's first batch, and delivers it once the command has ended.
func TestNoAttemptOutlivesItsCommand(t *testing.T) {
	t.Parallel()
	f, _ := accident(t, 3)

	var running sync.WaitGroup // the cases mostly sleep, so they need not wait for a free CPU
	defer running.Wait()
	for name, c := range map[string]struct {
		args        []string
		urls        int
		later, code int // the proxy's status for later batches, and the exit code
	}{
		"import":        {[]string{"import", "-"}, 1, 0, 0},
		"failed import": {[]string{"import", "-"}, 1, http.StatusForbidden, ExitIncomplete},
		"failover":      {[]string{"import", "-"}, 2, 0, 0},
		"restore":       {[]string{"restore", f.dir}, 1, 0, 0},
		"undo":          {[]string{"restore", f.dir, "--overwrite", "--id=u1"}, 1, 0, 0},
	} {
		r, held := newRig(t, ample, ample), make(chan *http.Request, 1)
		hold := func(q *http.Request) int {
			body, _ := io.ReadAll(q.Body)
			q.Body = io.NopCloser(bytes.NewReader(body))
			if !bytes.Contains(body, []byte("@example.org")) || q.Header.Get(api.StampHeader) == api.NoStamp {
				return 0
			}

			late := httptest.NewRequest(q.Method, r.URL+q.URL.Path, bytes.NewReader(body))
			late.Header = q.Header.Clone()
			select {
			case held <- late:
				return http.StatusGatewayTimeout
			default:
				return c.later
			}
		}
		urls := []string{r.behind(hold), r.behind(hold)}[:c.urls]

		running.Go(func() {
			var log bytes.Buffer
			code := Run(append(c.args, "--gateway", strings.Join(urls, ",")), strings.NewReader(ada), io.Discard, &log)
			if code != c.code || len(held) == 0 {
				t.Errorf("%s: exit code %d, %d batches held: %s", name, code, len(held), &log)
				return
			}

			response := httptest.NewRecorder()
			rest.Routes(r.service).ServeHTTP(response, <-held)
			if response.Code != http.StatusPreconditionRequired {
				t.Errorf("%s: the held batch got %d: %s", name, response.Code, response.Body)
			}
		})
	}
}
