package load

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"tandem/bench/target"
	"tandem/gateway/api"
)

// IndexesPath is where a gateway lists and changes the cluster's indexes.
const IndexesPath = "/admin/indexes"

// ReadIndexes returns the status of every index, whether it is enabled or not.
func ReadIndexes(c target.Client) ([]api.IndexStatus, error) {
	ctx, cancel := context.WithTimeout(context.Background(), StatusTimeout)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+IndexesPath, nil)
	if err != nil {
		return nil, err
	}
	response, err := c.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	var list api.ClusterIndexes
	body, err := io.ReadAll(io.LimitReader(response.Body, target.MaxResponseSize))
	if err != nil || json.Unmarshal(body, &list) != nil || len(list.Indexes) == 0 {
		return nil, fmt.Errorf("GET %s: %s: %.300s", IndexesPath, response.Status, body)
	}

	return list.Indexes, nil
}

// EnabledIndexes names a service's indexes for a report: a comma-separated list, or "none". It returns "unknown" if the
// service does not list them, as with an earlier release or a token without the role admin.
func EnabledIndexes(service target.Service) string {
	c := target.NewClient(service, 1, true, StatusTimeout, time.Now())
	defer c.Close()

	list, err := ReadIndexes(c)
	if err != nil {
		return "unknown"
	}

	var names []string
	for _, index := range list {
		if index.State != api.IndexOff && index.State != api.IndexDropping {
			names = append(names, index.Name)
		}
	}

	return cmp.Or(strings.Join(names, ","), "none")
}
