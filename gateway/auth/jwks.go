package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/MicahParks/keyfunc/v3"
)

const (
	refreshInterval    = 5 * time.Minute  // between fetches of a key URL
	minRefreshInterval = 10 * time.Second // after a failed fetch, or when a JWT names an unknown key
	fetchTimeout       = 5 * time.Second
	maxKeySetBytes     = 1 << 20
)

// keySet holds the current JWT keys.
type keySet struct {
	current *atomic.Pointer[keyfunc.Keyfunc]
	unknown chan struct{} // signaled when a JWT names a key that is not in the set
}

// newKeySet returns a set with the given keys, or an empty one for nil.
func newKeySet(keys keyfunc.Keyfunc) keySet {
	if keys == nil {
		keys, _ = keyfunc.NewJWKSetJSON([]byte(`{"keys":[]}`))
	}

	set := keySet{new(atomic.Pointer[keyfunc.Keyfunc]), make(chan struct{}, 1)}
	set.current.Store(&keys)

	return set
}

// watchKeys is the loop that reloads the JWT keys, periodically and soon after a JWT names an unknown key. A failure
// keeps the previous keys. It closes hasKeys at the first success, and retries sooner until then, because the gateway
// is not ready without keys. err is the result of the initial load.
func watchKeys(source string, err error, set keySet, hasKeys chan struct{}, log *slog.Logger) {
	loaded := err == nil
	lastError := ""

	for {
		if err == nil {
			lastError = ""
		} else if err.Error() != lastError {
			lastError = err.Error()
			log.Error("cannot load the JWT keys; keeping the previous ones", "from", source, "error", err)
		}

		minWait, maxWait := minRefreshInterval, refreshInterval
		if !isURL(source) || !loaded {
			minWait, maxWait = pollInterval, pollInterval
		} else if err != nil {
			maxWait = minRefreshInterval
		}

		time.Sleep(minWait)
		select {
		case <-set.unknown:
		case <-time.After(maxWait - minWait):
		}

		var keys keyfunc.Keyfunc
		keys, err = parseKeys(readKeys(source))
		if err != nil {
			continue
		}

		set.current.Store(&keys)
		if !loaded {
			loaded = true
			close(hasKeys)
		}
	}
}

// readKeys reads a JWK Set from a file or URL.
func readKeys(source string) ([]byte, error) {
	if !isURL(source) {
		return os.ReadFile(source)
	}

	client := http.Client{Timeout: fetchTimeout, CheckRedirect: checkRedirect}
	response, err := client.Get(source)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server returned %s", response.Status)
	}

	return io.ReadAll(io.LimitReader(response.Body, maxKeySetBytes))
}

// checkRedirect limits redirects and rejects those from https to http, where an attacker could substitute keys.
func checkRedirect(next *http.Request, before []*http.Request) error {
	if len(before) > 3 || before[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
		return fmt.Errorf("rejected a redirect to %s", next.URL.Redacted())
	}
	return nil
}

// parseKeys parses the result of readKeys as a JWK Set (RFC 7517). It skips keys of unknown types, as section 5
// recommends. It fails if no signature key remains, so that a JSON error page does not replace good keys.
func parseKeys(text []byte, err error) (keyfunc.Keyfunc, error) {
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errTokens, err)
	}

	set := struct {
		Keys []json.RawMessage `json:"keys"`
	}{}
	if err = json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("%w: invalid JWK Set: %w", errTokens, err)
	}

	problems := []error{fmt.Errorf("%w: the JWK Set has no key for verifying signatures", errTokens)}
	set.Keys = slices.DeleteFunc(set.Keys, func(key json.RawMessage) bool {
		meta := struct{ Kty, Use string }{}
		_ = json.Unmarshal(key, &meta) // NewJWKJSON reports a malformed key
		_, err := keyfunc.NewJWKJSON(key)
		if err != nil {
			problems = append(problems, err)
		}
		return err != nil || meta.Kty == "oct" || meta.Use == "enc"
	})
	if len(set.Keys) == 0 {
		return nil, errors.Join(problems...)
	}

	usable, err := json.Marshal(set)
	if err != nil {
		return nil, err
	}

	return keyfunc.NewJWKSetJSON(usable)
}

func isURL(source string) bool {
	return strings.HasPrefix(source, "https://") || strings.HasPrefix(source, "http://")
}
