package client

import (
	"io"
	"net/url"
	"regexp"
	"strconv"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"tandem/gateway/api"
)

// Page is a page of users as JSON. Next is the cursor of the next page, or empty on the last.
type Page struct {
	Users []jsontext.Value
	Next  string
	Total int
}

// nextLink finds the next page in a Link header.
var nextLink = regexp.MustCompile(`<([^>]*)>; rel="next"`)

// ListUsers returns one page of users.
func ListUsers(c Client, query url.Values) (page Page, err error) {
	response, err := c.http.Get(c.base + "/api/user?" + api.EncodeQuery(query))
	if err != nil {
		return page, err
	}
	defer response.Body.Close()

	if err = json.UnmarshalRead(response.Body, &page.Users); err != nil {
		return page, err
	}

	page.Total, _ = strconv.Atoi(response.Header.Get("X-Total-Count"))
	if link := nextLink.FindStringSubmatch(response.Header.Get("Link")); link != nil {
		next, err := response.Request.URL.Parse(link[1])
		if err != nil {
			return page, err
		}
		page.Next = next.Query().Get("after")
	}

	return page, nil
}

// LineResult is the response to one line of a batch.
type LineResult struct {
	Status  int
	Problem struct {
		Detail string
		Errors []api.FieldError
	}
}

// PostBatch sends a batch of n lines. On an error, it also returns the results that it has read so far.
func PostBatch(c Client, body io.Reader, n int) ([]LineResult, error) {
	response, err := c.http.Post(c.base+"/api/user/batch", api.NDJSON, body)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	in := jsontext.NewDecoder(response.Body)
	results := make([]LineResult, n)
	for i := range results {
		if err = json.UnmarshalDecode(in, &results[i], json.MatchCaseInsensitiveNames(true)); err != nil {
			return results[:i], err
		}
	}

	return results, nil
}
