package target

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"tandem/bench/workload"
)

const batchPath = "/api/user/batch"

// batchLine is one line of a batch request.
type batchLine struct {
	Op   string `json:"op"`
	User any    `json:"user"`
}

// BatchResult is one line of a batch response.
type BatchResult struct {
	Status int    `json:"status"`
	ETag   string `json:"etag"`
}

// StatusLine formats a status code with its reason phrase, such as "409 Conflict".
func StatusLine(code int) string { return fmt.Sprintf("%d %s", code, http.StatusText(code)) }

// PostWrites creates, updates or deletes users in one request, and returns a result for each. If the whole batch is
// rejected, every result has the status of the response. An error means that the connection failed or the response was
// truncated. Unlike httpapi.PostBatch, it adds no Idempotency-Key and never repeats a request, which would hide
// failures from a measurement.
func PostWrites(client *http.Client, baseURL, op string, users []workload.User) ([]BatchResult, error) {
	const typicalLineSize = 160
	buffer := make([]byte, 0, typicalLineSize*len(users))
	body := bytes.NewBuffer(buffer)

	encoder := jsontext.NewEncoder(body)
	var user JSONUser
	line := batchLine{Op: op, User: &user}
	for i := range users {
		user = ToJSON(users[i])
		if op == "delete" {
			line.User = partialUser{ID: users[i].ID}
		}
		if err := json.MarshalEncode(encoder, &line); err != nil {
			return nil, err
		}
	}

	response, err := client.Post(baseURL+batchPath, "application/x-ndjson", body)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	results := slices.Repeat([]BatchResult{{Status: response.StatusCode}}, len(users))
	if response.StatusCode == http.StatusOK {
		decoder := jsontext.NewDecoder(response.Body)
		for i := 0; i < len(results) && err == nil; i++ {
			err = json.UnmarshalDecode(decoder, &results[i])
		}
	}

	_, _ = io.Copy(io.Discard, response.Body) // drain the body, so that the connection can be reused
	return results, err
}

// SupportsBatches reports whether the target is a Tandem gateway that accepts batches. Other services must not be sent
// a batch, because they might store its body as a user.
func SupportsBatches(c Client) bool {
	response, _, _ := Fetch(c, http.MethodOptions, c.URL+batchPath, c.Timeout) // the status does not matter
	if response == nil {
		return false
	}

	isTandem := response.Header.Get("Tandem-Nodes-Touched") != ""
	return isTandem && strings.Contains(response.Header.Get("Allow"), http.MethodPost)
}
