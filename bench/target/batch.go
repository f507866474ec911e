package target

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"tandem/bench/workload"
)

// batchPath is where a gateway takes batches.
const batchPath = "/api/user/batch"

// BatchResult is the answer to a line of a batch.
type BatchResult struct {
	Status int    `json:"status"`
	ETag   string `json:"etag"`
}

// StatusLine returns a status with its words.
func StatusLine(code int) string { return fmt.Sprintf("%d %s", code, http.StatusText(code)) }

// PostBatch sends the creates of some users in one request, and returns an answer for each. Of a batch that is
// refused each has its status. Errors: of the connection, or of an answer that breaks off.
func PostBatch(client *http.Client, target string, users []workload.User) ([]BatchResult, error) {
	body, change := bytes.NewBuffer(make([]byte, 0, 160*len(users))), struct {
		Op   string        `json:"op"`
		User workload.User `json:"user"`
	}{Op: "create"}
	out := jsontext.NewEncoder(body)
	for _, change.User = range users {
		if err := json.MarshalEncode(out, &change); err != nil {
			return nil, err
		}
	}
	answer, err := client.Post(target+batchPath, "application/x-ndjson", body)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	lines, in := slices.Repeat([]BatchResult{{Status: answer.StatusCode}}, len(users)), jsontext.NewDecoder(answer.Body)
	for i := 0; i < len(lines) && answer.StatusCode == http.StatusOK && err == nil; i++ {
		err = json.UnmarshalDecode(in, &lines[i])
	}
	_, _ = io.Copy(io.Discard, answer.Body)
	return lines, err
}

// SupportsBatches tells whether a target is a gateway of Tandem that takes batches. No other service is sent one: it
// might take it for a user.
func SupportsBatches(c Client) bool {
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodOptions, c.URL+batchPath, nil)
	if err != nil {
		return false
	}
	said, err := c.HTTP.Do(r)
	if err != nil {
		return false
	}
	said.Body.Close()
	return said.Header.Get("Tandem-Nodes-Touched") != "" && strings.Contains(said.Header.Get("Allow"), http.MethodPost)
}
