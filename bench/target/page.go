package target

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/shutdown"
	"tandem/bench/workload"
)

// NextPage returns the URL of the next page that the Link header of an answer names, "" if there is none. A reference
// is relative to what was asked (RFC 8288, section 3.2; RFC 3986, section 5).
func NextPage(answer *http.Response) string {
	for _, link := range answer.Header.Values("Link") {
		for part := range strings.SplitSeq(link, ",") {
			reference, relation, _ := strings.Cut(strings.TrimSpace(part), ">;")
			if !strings.Contains(relation, `rel="next"`) {
				continue
			}
			if next, err := answer.Request.URL.Parse(strings.TrimPrefix(reference, "<")); err == nil {
				return next.String()
			}
		}
	}
	return ""
}

// PageTimeout limits the request for one page of users.
const PageTimeout = 5 * time.Second

// FetchPage gets a page of users, and the answer that it came in, whose header names the page behind it.
func FetchPage(c Client, url string) ([]workload.User, *http.Response, error) {
	if shutdown.Requested(c.Early) {
		return nil, nil, cluster.ErrInterrupted
	}
	ctx, cancel := context.WithTimeout(context.Background(), PageTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, nil, err
	}
	answer, err := c.HTTP.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, MaxResponseSize))
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.300s", answer.Status, bytes.TrimSpace(body))
	}
	var page []workload.User
	if err == nil {
		err = json.Unmarshal(body, &page)
	}
	return page, answer, err
}
