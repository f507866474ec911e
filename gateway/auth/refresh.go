package auth

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"tandem/internal/host"
	"tandem/internal/textfile"
)

const (
	refreshInterval = 5 * time.Minute  // time between fetches of the JWK Set from a URL
	retryInterval   = 10 * time.Second // replaces refreshInterval after a failed fetch

	// minFetchInterval is the shortest time between fetches of the JWK Set from a URL. It is short because requests
	// with an unknown key wait for the next fetch.
	minFetchInterval = time.Second
	minReadInterval  = 50 * time.Millisecond // shortest time between reads of a JWK Set file

	// maxKeyWait limits how long a request waits for the key of its JWT to be fetched.
	maxKeyWait = minFetchInterval + fetchTimeout
)

// fetched holds the keys in effect after one attempt to load them.
type fetched struct {
	keySet
	began    time.Time     // when the load began; a key published later may be missing
	replaced chan struct{} // closed when the next load has ended, even in failure
}

// keySource is shared between watchKeys, which loads the keys, and the requests that verify JWTs with them.
type keySource struct {
	current *atomic.Pointer[fetched]
	wanted  chan struct{} // signaled when a JWT waits for a fetch
}

func newKeySource(set keySet) keySource {
	keys := keySource{new(atomic.Pointer[fetched]), make(chan struct{}, 1)}
	keys.current.Store(&fetched{keySet: set, replaced: make(chan struct{})})

	return keys
}

// awaitFetch asks watchKeys to reload the keys, and waits until the keys in seen have been replaced. It returns false
// if the deadline comes first.
func awaitFetch(keys keySource, seen *fetched, deadline time.Time) bool {
	select {
	case keys.wanted <- struct{}{}:
	default:
	}

	return host.Await(seen.replaced, time.Until(deadline))
}

// watchKeys is the loop that reloads the JWT keys, periodically and when a JWT waits for its key. If a reload fails,
// the previous keys stay in effect.
//
// err is the result of the initial load. If that load failed, the gateway is not ready, so the loop retries more often
// until a load succeeds, and then closes hasKeys.
func watchKeys(source string, pipes textfile.Pipes, err error, keys keySource, hasKeys chan struct{},
	log *slog.Logger) {
	loaded := err == nil
	lastError := ""

	for {
		if err == nil {
			lastError = ""
		} else if err.Error() != lastError {
			lastError = err.Error()
			log.Error("cannot load the JWT keys; keeping the previous ones", "from", source, "error", err)
		}

		interval := refreshInterval
		if !isURL(source) || !loaded {
			interval = pollInterval
		} else if err != nil {
			interval = retryInterval
		}

		pause := minFetchInterval
		if !isURL(source) {
			pause = minReadInterval
		}

		time.Sleep(pause)
		host.Await(keys.wanted, interval-pause)

		previous := keys.current.Load()
		next := fetched{began: time.Now(), replaced: make(chan struct{})}
		next.keySet, err = parseKeys(readKeys(source, pipes))
		if err != nil {
			next.keySet = previous.keySet
		}
		logSkipped(log, next.skipped, previous.skipped)

		keys.current.Store(&next)
		close(previous.replaced)
		if err == nil && !loaded {
			loaded = true
			close(hasKeys)
		}
	}
}

// logSkipped logs each unusable key in skipped, unless the key is also in before and so has been logged already.
func logSkipped(log *slog.Logger, skipped, before []string) {
	for _, reason := range skipped {
		if !slices.Contains(before, reason) {
			log.Warn("ignoring an unusable key in --jwt-jwks", "reason", reason)
		}
	}
}
