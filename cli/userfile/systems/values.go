package systems

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"tandem/cli/userfile/members"
)

// Lift replaces the member that system.Lift names with its content: an object, or a list of names and values.
func Lift(system System, record []members.Member) (lifted []members.Member, isAccount bool) {
	i := members.Index(record, system.Lift)
	if i < 0 || system.Lift == "" {
		return record, true
	}

	var inner []members.Member
	if value := record[i].Value; value.Kind() == '{' {
		inner = members.Of(value)
	} else if json.Unmarshal(value, &inner) != nil {
		return record, true
	}
	inner = slices.DeleteFunc(inner, func(member members.Member) bool { return member.Value == nil })
	isAccount = system.Accounts == "" || HasSigns(members.Names(inner), system.Accounts)

	return slices.Replace(record, i, i+1, inner...), isAccount
}

// Typed returns a member's value with the type that it has in the system.
func Typed(system System, member members.Member) jsontext.Value {
	switch {
	case slices.Contains(system.Booleans, member.Name):
		text := strings.TrimSuffix(members.Text(member.Value), ".0")
		if truth, err := strconv.ParseBool(text); err == nil {
			return strconv.AppendBool(nil, truth)
		}
	case member.Value.Kind() == '"' && slices.Contains(system.JSON, member.Name):
		if inner := jsontext.Value(members.Text(member.Value)); inner.IsValid() {
			return inner
		}
	}

	return member.Value
}

// selfDescribing lists the hashers of Clerk whose digests say how to verify them.
var selfDescribing = []string{"", "bcrypt", "argon2i", "argon2id", "pbkdf2_sha256_django", "bcrypt_sha256_django"}

// Password returns a hash as a string that names its algorithm, or "" if the account has no password. Most systems
// store such strings, which stay as they are.
func Password(system System, hash, detail string) (string, error) {
	switch {
	case hash == "", system.From == "django" && hash[0] == '!':
		return "", nil
	case system.From == "firebase":
		return "$firebase-scrypt$" + detail + "$" + hash, nil
	case system.From == "clerk" && !slices.Contains(selfDescribing, detail):
		return "$" + detail + "$" + hash, nil
	case system.From == "keycloak":
		return keycloakHash(hash)
	}

	return hash, nil
}

var errCredential = errors.New("credentials: expected a password with secretData and credentialData, as kc.sh export " +
	"writes it; --omit password imports the user without")

// keycloakHash returns a credential in the PHC string format.
func keycloakHash(text string) (string, error) {
	var credential struct {
		Secret string `json:"secretData"`
		Method string `json:"credentialData"`
	}
	var hash struct {
		Value      string              `json:"value"`
		Salt       string              `json:"salt"`
		Algorithm  string              `json:"algorithm"`
		Iterations int                 `json:"hashIterations"`
		Parameters map[string][]string `json:"additionalParameters"`
	}
	err := json.Unmarshal([]byte(text), &credential)
	for _, part := range []string{credential.Secret, credential.Method} {
		err = cmp.Or(err, json.Unmarshal([]byte(part), &hash))
	}
	if err != nil || hash.Value == "" || hash.Algorithm == "" {
		return "", errCredential // the cause could quote the secret
	}

	salt, key := strings.TrimRight(hash.Salt, "="), strings.TrimRight(hash.Value, "=")
	parameter := func(name string) string { return strings.Join(hash.Parameters[name], "") }

	switch {
	case key != "" && key[0] == '$': // from an extension, such as that for bcrypt
		return hash.Value, nil
	case hash.Algorithm == "argon2":
		version := 0x13
		if parameter("version") == "1.0" {
			version = 0x10
		}
		return fmt.Sprintf("$argon2%s$v=%d$m=%s,t=%d,p=%s$%s$%s", parameter("type"), version, parameter("memory"),
			hash.Iterations, parameter("parallelism"), salt, key), nil
	case hash.Algorithm == "pbkdf2":
		hash.Algorithm = "pbkdf2-sha1"
	}

	return fmt.Sprintf("$%s$i=%d,l=%d$%s$%s", hash.Algorithm, hash.Iterations, len(key)*3/4, salt, key), nil
}
