package api

import (
	"net/url"
	"strings"
)

// PrivatePath is the route that lists the private attributes. A key below it is added by PUT and removed by DELETE.
const PrivatePath = "/admin/private"

// TokenRequirementPath is the route whose DELETE lets gateways without tokens serve the cluster again.
const TokenRequirementPath = "/admin/token-requirement"

// PrivateKeys is the response of the routes under PrivatePath.
type PrivateKeys struct {
	Keys []string `json:"keys"`
}

// AddPrivate is the advice in the error for an order by a private attribute. The command line finds these words in
// the error's detail, and replaces them with its own flag. An older command may talk to a newer gateway, so keep them.
const AddPrivate = "add include=private"

// PrivateHeader is the header in which an aggregator names the private attributes that it lacks, in the form of
// JoinKeys.
const PrivateHeader = "Tandem-Private"

// JoinKeys encodes a list of private attributes for a header, as in "password+token". Two results are equal only if
// the lists are.
func JoinKeys(keys []string) string { return url.QueryEscape(strings.Join(keys, " ")) }
