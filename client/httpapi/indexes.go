package httpapi

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"

	"tandem/wire/api"
)

const indexesPath = "/admin/indexes"

var errNotIndexes = flagErrorf("the server is not a gateway (--gateway): its response describes no index")

// Indexes returns the state of the cluster's indexes and unique constraints.
func Indexes(c Client) (api.ClusterIndexes, error) {
	return decodeIndexes(send(c, request{method: http.MethodGet, path: indexesPath}))
}

func decodeIndexes(got reply, err error) (api.ClusterIndexes, error) {
	var all api.ClusterIndexes
	if err == nil && (json.Unmarshal(got.body, &all) != nil || len(all.Indexes) == 0) {
		err = errNotIndexes
	}

	return all, err
}

// CreateIndex enables an index, or with dryRun only estimates its size. In both cases, the result's Projection is set.
func CreateIndex(c Client, name string, dryRun, force bool) (api.IndexChange, error) {
	path := fmt.Sprintf("%s/%s?dryRun=%t&force=%t", indexesPath, url.PathEscape(name), dryRun, force)
	return decodeProjection(send(c, request{method: http.MethodPut, path: path, changesNothing: dryRun}))
}

func decodeProjection(got reply, err error) (api.IndexChange, error) {
	var change api.IndexChange
	if err == nil && (json.Unmarshal(got.body, &change) != nil || change.Projection == nil) {
		err = errNotIndexes
	}

	return change, err
}

// DropIndex disables an index.
func DropIndex(c Client, name string) (api.IndexChange, error) {
	path := indexesPath + "/" + url.PathEscape(name)
	return decodeChange(send(c, request{method: http.MethodDelete, path: path}))
}

func decodeChange(got reply, err error) (api.IndexChange, error) {
	var change api.IndexChange
	if err == nil && (json.Unmarshal(got.body, &change) != nil || !change.Applied) {
		err = errNotIndexes
	}

	return change, err
}

// EnabledIndexes returns the names of the indexes that are ready or being built. Unlike Indexes, it needs only the read
// role: it counts the users with an unlikely value of email and of group, which a gateway refuses if it lacks the
// index. The other indexes follow, from a header of the count of all users.
func EnabledIndexes(c Client) (names []string, err error) {
	unlikely := strconv.Itoa(math.MinInt64)

	for _, name := range []string{"email", "group"} {
		path := countPath + "?" + api.EncodeQuery(url.Values{name: {unlikely}})
		_, err := send(c, request{method: http.MethodGet, path: path, once: true, noLookup: true})

		switch code := ProblemOf(err).Code; {
		case err == nil, code == api.CodeIndexBuilding:
			names = append(names, name)
		case code != api.CodeNoIndex:
			return nil, err
		}
	}

	got, err := send(c, countOnce())
	fields, err := decodeFields(api.IndexedHeader, got, err)
	if err != nil {
		return nil, err
	}

	return append(names, fields...), nil
}
