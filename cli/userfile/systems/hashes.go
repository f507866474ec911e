package systems

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// selfDescribing lists the hashers of Clerk whose digests say how to verify them.
var selfDescribing = []string{"", "bcrypt", "argon2i", "argon2id", "pbkdf2_sha256_django", "bcrypt_sha256_django"}

// Password returns a hash as a string that names its algorithm, or "" if the account has no password. Most systems
// store such strings, which stay as they are.
func Password(system System, hash, detail string) (string, error) {
	switch {
	case hash == "", system.From == "django" && hash[0] == '!':
		return "", nil
	case system.From == "firebase" && hash[0] != '$':
		return "$firebase-scrypt$" + detail + "$" + hash, nil
	case system.From == "clerk" && !slices.Contains(selfDescribing, detail):
		return "$" + detail + "$" + hash, nil
	case system.From == "keycloak" && hash[0] == '{':
		return keycloakHash(hash)
	}

	return hash, nil
}

var errCredential = errors.New("credentials: expected a hashed password, as kc.sh export writes it; " +
	"--omit password,credentials imports the user without")

// keycloakHash returns a credential in the PHC string format. The older form has the parts of the hash as its own
// members, and the newer one in two strings of JSON.
func keycloakHash(text string) (string, error) {
	var hash struct {
		Secret     string              `json:"secretData"`
		Method     string              `json:"credentialData"`
		OlderValue string              `json:"hashedSaltedValue"`
		Value      string              `json:"value"`
		Salt       string              `json:"salt"`
		Algorithm  string              `json:"algorithm"`
		Iterations int                 `json:"hashIterations"`
		Parameters map[string][]string `json:"additionalParameters"`
	}
	err := json.Unmarshal([]byte(text), &hash)
	hash.Value = hash.OlderValue // a credential's own value is a password in plain text
	for _, part := range []string{hash.Secret, hash.Method} {
		if part != "" {
			err = cmp.Or(err, json.Unmarshal([]byte(part), &hash))
		}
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
	case hash.Algorithm == "pbkdf2", hash.Algorithm == "HmacSHA1":
		hash.Algorithm = "pbkdf2-sha1"
	}

	return fmt.Sprintf("$%s$i=%d,l=%d$%s$%s", hash.Algorithm, hash.Iterations, len(key)*3/4, salt, key), nil
}

// Lengths of the encoded key that ends a hash.
const (
	minKey       = 22 // 128 bits
	minSHA256Key = 43
	firebaseKey  = 86
	bcryptKey    = 53 // with its salt
)

// IsWellFormed reports whether a result of Password has all parts of a hash. Of an unknown algorithm, it expects only
// a name and a key.
func IsWellFormed(hash string) bool {
	algorithm, rest, _ := strings.Cut(strings.TrimPrefix(hash, "$"), "$")
	key, parts := rest[strings.LastIndexByte(rest, '$')+1:], 1+strings.Count(rest, "$")
	size := keyLength(key)

	switch {
	case algorithm == "" || strings.ContainsAny(algorithm, " /:"):
		return false
	case algorithm[0] == '2', strings.HasPrefix(algorithm, "bcrypt") && algorithm != "bcrypt_peppered":
		return parts >= 2 && size == bcryptKey
	case algorithm == "firebase-scrypt":
		return parts == 2 && rest[0] != '$' && size >= firebaseKey
	case strings.HasPrefix(hash, "pbkdf2_sha256$"):
		return parts == 3 && size >= minSHA256Key
	case strings.HasPrefix(algorithm, "pbkdf2"), strings.HasPrefix(algorithm, "argon2"):
		return parts >= 3 && size >= minKey && !strings.Contains(key, "...")
	}

	for part := range strings.SplitSeq(rest, "$") {
		size = max(size, keyLength(part))
	}
	return size >= minKey
}

// keyLength returns the length of a text without its padding, or 0 if it is in no variant of base64.
func keyLength(text string) int {
	text = strings.TrimRight(text, "=")
	if strings.TrimLeft(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/.-_") != "" {
		return 0
	}
	return len(text)
}
