package api

import (
	"net/url"
	"strings"
)

// DecodeQuery parses a query string. People type addresses such as ada+news@example.org without escaping them, so a +
// is a plus, as in RFC 3986. loose names the search parameters with one, where it may also be a space, as in a form.
// It certainly is a space in filter, order_by and if, and in a search parameter that also has an escaped plus.
func DecodeQuery(raw string) (values url.Values, loose []string, err error) {
	if strings.Contains(raw, "+") {
		pairs := strings.Split(raw, "&")
		for i, pair := range pairs {
			name, _, _ := strings.Cut(pair, "=")
			name, _ = url.PathUnescape(name) // ParseQuery reports an error
			kind := ParameterOf(name).Kind
			isText := kind == Words || kind == AttributeValue
			isExpression := kind == Expression || name == ConditionParameter
			plusIsSpace := isExpression || (isText && strings.Contains(strings.ToUpper(pair), "%2B"))
			if plusIsSpace {
				continue
			}

			pairs[i] = strings.ReplaceAll(pair, "+", "%2B")
			if isText && pairs[i] != pair {
				loose = append(loose, name)
			}
		}
		raw = strings.Join(pairs, "&")
	}
	values, err = url.ParseQuery(raw)

	return values, loose, err
}

// EncodeQuery is like url.Values.Encode, but encodes a space as %20, because a gateway reads + as a literal plus sign.
func EncodeQuery(values url.Values) string { return strings.ReplaceAll(values.Encode(), "+", "%20") }
