package httpapi

import (
	"net/http"

	"tandem/gateway/api"
)

// Write is a line for WriteAll, which sets its result.
type Write struct {
	Line    []byte // JSON, without a newline
	IfMatch string // as in Line

	ETag string
	Err  error

	inDoubt bool
}

// WriteAll sends writes of different users as a batch, and retries each like a request of its own. With a gateway of an
// earlier release, which takes no key for a batch, it retries only those that were certainly not applied.
func WriteAll(c Client, writes []Write) {
	k, err := newCall(c, request{method: http.MethodPost, path: batchURL(c), lines: []byte{}})
	pending := make([]*Write, len(writes))
	for i := range writes {
		writes[i].Err, pending[i] = err, &writes[i]
	}

	for again := err == nil; again; {
		k.lines = nil
		for _, w := range pending {
			k.lines = append(append(k.lines, w.Line...), '\n')
		}

		a := begin(&k)
		response, err := open(a.ctx, k.Client, k.request)
		got, err := finish(&k, a, response, err)
		if err == nil && k.stamp == api.NoStamp {
			k.key = "" // a gateway that ignores the stamp cannot be trusted with the key
		}
		results, err := decodeResults(got, err, len(pending))
		pending, err = settle(&k, a, pending, results, err)
		learn(k.Client, a, err)
		releaseSlot(&k, err)

		again = len(pending) > 0 && (amend(&k, err) || (AwaitRetry(&k.Retries, err) && awaitSlot(&k, err)))
	}

	for i := range writes {
		if w := &writes[i]; w.Err != nil {
			w.Err = finalError(&k, w.Err, w.inDoubt, w.IfMatch)
		}
	}
}

// settle records the results of an attempt. The writes beyond them have failed with batchErr. It returns those that
// may be sent again, and a failure that calls for it.
func settle(k *call, a *attempt, sent []*Write, results []LineResult, batchErr error) (again []*Write, cause error) {
	for i, w := range sent {
		w.Err = batchErr
		if i < len(results) {
			w.Err = LineError(results[i])
		}
		if w.Err == nil {
			w.ETag = results[i].ETag
			continue
		}

		if wasRepeated(a, w.Err) || (wasSent(k.Client, a) && MayBeApplied(w.Err)) {
			w.inDoubt = true
			doubt(k)
		}
		if i < len(results) && !IsTemporary(w.Err) {
			continue
		}

		cause = w.Err
		if !w.inDoubt || isRepeatable(&k.request) {
			again = append(again, w)
		}
	}

	return again, cause
}
