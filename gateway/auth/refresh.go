package auth

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

const (
	refreshInterval = 5 * time.Minute  // between fetches of a key URL
	retryInterval   = 10 * time.Second // after a failed fetch

	// minFetchInterval is the pause after each fetch, however many JWTs ask for one. It is short because they wait.
	minFetchInterval = time.Second
	minReadInterval  = 50 * time.Millisecond // the same for a file

	// maxKeyWait limits how long a JWT waits for its key.
	maxKeyWait = minFetchInterval + fetchTimeout
)

// fetched holds the keys in effect after one attempt to load them.
type fetched struct {
	keySet
	began    time.Time     // of that attempt: a key that was published later may be missing
	replaced chan struct{} // closed when the next attempt has ended
}

// keySource connects the requests that verify JWTs with watchKeys.
type keySource struct {
	current *atomic.Pointer[fetched]
	wanted  chan struct{} // signaled when a JWT waits for a fetch
}

func newKeySource(set keySet) keySource {
	keys := keySource{new(atomic.Pointer[fetched]), make(chan struct{}, 1)}
	keys.current.Store(&fetched{keySet: set, replaced: make(chan struct{})})

	return keys
}

// awaitFetch asks for a fetch and waits until seen has been replaced. It returns false if the deadline comes first.
func awaitFetch(keys keySource, seen *fetched, deadline time.Time) bool {
	select {
	case keys.wanted <- struct{}{}:
	default:
	}

	select {
	case <-seen.replaced:
		return true
	case <-time.After(time.Until(deadline)):
		return false
	}
}

// watchKeys is the loop that reloads the JWT keys, periodically and when a JWT waits for its key. A failure keeps the
// previous keys. It closes hasKeys at the first success, and retries sooner until then, because the gateway is not
// ready without keys. err is the result of the initial load.
func watchKeys(source string, err error, keys keySource, hasKeys chan struct{}, log *slog.Logger) {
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
		select {
		case <-keys.wanted:
		case <-time.After(interval - pause):
		}

		previous := keys.current.Load()
		next := fetched{began: time.Now(), replaced: make(chan struct{})}
		next.keySet, err = parseKeys(readKeys(source))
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

// logSkipped names the keys that are not used, except those that it has named before.
func logSkipped(log *slog.Logger, skipped, before []string) {
	for _, reason := range skipped {
		if !slices.Contains(before, reason) {
			log.Warn("a key of the JWK Set is not used", "reason", reason)
		}
	}
}
