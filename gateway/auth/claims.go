package auth

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/wire/proc"
)

// renewedClaims are the claims whose values change each time a caller's JWT is refreshed.
var renewedClaims = []string{"exp", "iat", "nbf", "jti"}

// callerOf identifies the holder of a JWT in a way that survives a refresh: by the issuer, the subject and the client
// application, which providers name in different claims. A JWT without a subject is identified by all its claims except
// renewedClaims.
func callerOf(claims map[string]any) string {
	subject, _ := claims["sub"].(string)
	var client [4]string
	for i, name := range [...]string{"client_id", "azp", "cid", "appid"} {
		client[i], _ = claims[name].(string)
	}

	var identity any = []any{claims["iss"], subject, cmp.Or(client[:]...)}
	if subject == "" {
		lasting := maps.Clone(claims)
		for _, name := range renewedClaims {
			delete(lasting, name)
		}
		identity = lasting
	}

	text, _ := json.Marshal(identity) // cannot fail, as the claims came from JSON; map keys are sorted
	return "jwt " + string(text)
}

// roleOf returns the highest role in a claim, or -1 for none. The claim is a list or a space-separated string. name is
// the claim's name, or a dotted path to a nested claim. If roleMap has entries, only the values that it lists grant
// roles, because a provider's "admin" may be meant for another service.
func roleOf(claims map[string]any, name string, roleMap map[string]string) int {
	value, found := claims[name]
	if !found {
		value = claims
		for part := range strings.SplitSeq(name, ".") {
			within, _ := value.(map[string]any)
			value = within[part]
		}
	}

	var words []string
	switch named := value.(type) {
	case string:
		words = strings.Fields(named)
	case []any:
		for _, word := range named {
			text, _ := word.(string)
			words = append(words, text)
		}
	}

	role := -1
	for _, word := range words {
		if len(roleMap) > 0 {
			word = roleMap[word]
		}
		role = max(role, slices.Index(Roles, word))
	}

	return role
}

// CheckRoleMap validates the value of --jwt-role-map. The error wraps proc.ErrSettings.
func CheckRoleMap(roleMap map[string]string) error {
	for value, role := range roleMap {
		if value == "" || !slices.Contains(Roles, role) {
			return fmt.Errorf("%w: --jwt-role-map: expected VALUE=ROLE with the role read, write or admin, found %q",
				proc.ErrSettings, value+"="+role)
		}
	}
	return nil
}
