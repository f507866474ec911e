package api

import (
	"net/url"
	"strings"

	"github.com/go-json-experiment/json"
)

// PrivatePath is the route that lists the private attributes. A key below it is added by PUT and removed by DELETE.
const PrivatePath = "/admin/private"

// PrivateKeys is the response of the routes under PrivatePath.
type PrivateKeys struct {
	Keys []string `json:"keys"`
}

// AddPrivate is the advice in an error's detail, which the command line replaces by its own.
const AddPrivate = "add include=private"

// PrivateHeader names the attributes that an aggregator lacks, as by JoinKeys. An earlier release does not send it.
const PrivateHeader = "Tandem-Private"

// JoinKeys returns a list of private attributes in a form that suits a header, and is equal only for equal lists.
func JoinKeys(keys []string) string { return url.QueryEscape(strings.Join(keys, " ")) }

// AppendFeedPrivate appends the line that names the private attributes, and says whether the users after it have them.
func AppendFeedPrivate(b []byte, keys []string, included bool) []byte {
	line, _ := json.Marshal(struct { // the keys are valid UTF-8
		Op       string   `json:"op"`
		Keys     []string `json:"keys"`
		Included bool     `json:"included"`
	}{OpPrivate, keys, included})

	return append(append(b, line...), '\n')
}
