package auth

import (
	"fmt"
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

// openKeySource loads the JWK Set from a file or URL, and keeps reloading it. It closes hasKeys once it has keys.
func openKeySource(source string, hasKeys chan struct{}, log *slog.Logger) (keySource, error) {
	// A bad file is an error. But start even if a key server is unreachable, because it may come back soon. Until it
	// does, only the tokens in the token file are accepted.
	pipes := textfile.ReadPipes(source)
	set, err := parseKeys(readKeys(source, pipes))
	if err != nil && !isURL(source) {
		return keySource{}, fmt.Errorf("%s: %w", source, err)
	}
	if err == nil {
		close(hasKeys)
	}
	logSkipped(log, set.skipped, nil)

	keys := newKeySource(set)
	go watchKeys(source, pipes, err, keys, hasKeys, log)

	return keys, nil
}

func newKeySource(set keySet) keySource {
	keys := keySource{current: new(atomic.Pointer[fetched]), wanted: make(chan struct{}, 1)}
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

		// The next load is due after interval. A JWT that waits for its key brings it forward, but only to minInterval.
		minInterval, interval := minFetchInterval, refreshInterval
		switch {
		case !isURL(source):
			minInterval, interval = minReadInterval, pollInterval
		case !loaded:
			interval = pollInterval
		case err != nil:
			interval = retryInterval
		}
		time.Sleep(minInterval)
		host.Await(keys.wanted, interval-minInterval)

		// Publish the result even after a failure, so that the waiting requests continue.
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
