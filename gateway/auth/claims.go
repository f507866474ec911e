package auth

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"tandem/internal/proc"
)

// renewedClaims are the claims whose values change each time a caller's JWT is refreshed.
var renewedClaims = []string{"exp", "iat", "nbf", "jti"}

// callerOf identifies the holder of a JWT in a way that survives a refresh: by the issuer, the subject and the client
// application, which providers name in different claims. A JWT without a subject is identified by all its claims except
// renewedClaims.
func callerOf(claims map[string]any) string {
	subject, _ := claims["sub"].(string)
	client := ""
	for _, name := range [...]string{"client_id", "azp", "cid", "appid"} {
		value, _ := claims[name].(string)
		client = cmp.Or(client, value)
	}

	var identity any = []any{claims["iss"], subject, client}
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

// claimStep matches one name in a path of claims, and the dot after it. A name with dots stands in double quotes, as
// in resource_access."my.app".roles. Guessing which dots belong to a name would let a claim grant roles that the
// operator did not choose.
var claimStep = regexp.MustCompile(`(?:"([^"]*\.[^"]*)"|([^.]*))\.`)

// roleWords returns the words of a claim, for parseGrant. The claim is a list, a space-separated string or ZITADEL's
// object. name is the claim's name, or a dotted path to a nested claim. If roleMap has entries, only the values that it
// lists grant roles, because a provider's "admin" may be meant for another service.
func roleWords(claims map[string]any, name string, roleMap map[string]string) []string {
	value, found := claims[name]
	if !found {
		value = claims
		for _, step := range claimStep.FindAllStringSubmatch(name+".", -1) {
			quoted, plain := step[1], step[2]
			within, _ := value.(map[string]any)
			value = within[cmp.Or(quoted, plain)]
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
	case map[string]any:
		// ZITADEL maps each role to the organizations in which the user has it. The keys of any other object may be
		// applications, or roles that are denied.
		isZITADEL := strings.HasPrefix(name, "urn:zitadel:iam:org:project:")
		for role, within := range named {
			if organizations, _ := within.(map[string]any); isZITADEL && len(organizations) > 0 {
				words = append(words, role)
			}
		}
	}

	if len(roleMap) > 0 {
		for i, word := range words {
			words[i] = roleMap[word]
		}
	}

	return words
}

// CheckRoleMap validates the value of --jwt-role-map. The error wraps proc.ErrSettings.
func CheckRoleMap(roleMap map[string]string) error {
	for value, role := range roleMap {
		if value == "" || parseGrant(role) == noGrant {
			return fmt.Errorf("%w: --jwt-role-map: expected VALUE=ROLE with private, erase or the role %s, found %q",
				proc.ErrSettings, grantNames, value+"="+role)
		}
	}
	return nil
}
