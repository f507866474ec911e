package main

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/google/uuid"

	"tandem/wire"
	"tandem/wire/proc"
)

// share is a part of a request's time, in ns: what it went on.
type share struct {
	on   string
	took int64
}

// account is where the time of a get or a write went, or of another request that was slow.
type account struct {
	message  *wire.Message // nil of what asks for more than one user
	began    int64         // ns on the boot-time clock
	took     int64         // ns
	tries    int
	answered bool
	node     int     // that answered, if one did
	reason   error   // why earlier tries have failed; errUnasked if none has
	shares   []share // one after the other
}

// lostTo has what the time of a try went on that brought no answer, with the pause after it.
var lostTo = map[failure]string{none: "silence", silence: "silence", unsent: "connection", broken: "connection",
	unreachable: "connection", notLeader: "new_view", unavailable: "new_view", outdated: "new_view", stuck: "new_view",
	notHere: "new_view", overdue: "busy_node", busy: "busy_node", unsure: "busy_node", diskError: "broken_disk"}

// The shares of the try that was answered, in order: until the gateway sent it, then at the node, as that tells them.
// What is left went on the connection, and on a node that was too quick to tell.
const (
	atGateway    = "gateway"
	onConnection = "link"
)

var atNode = [...]string{wire.TimeOfQueue: "queue", wire.TimeOfRead: "read", wire.TimeOfBackup: "backup",
	wire.TimeOfDisk: "disk"}

// sumOf returns the time of all shares, in ns.
func sumOf(shares []share) (took int64) {
	for _, s := range shares {
		took += s.took
	}
	return took
}

// closeAccount counts the tries of a get or a write, and returns where its time went if it was slow, failed or is
// traced, else nil. Until then the account has what was lost before each further try, and retry is how far the tries
// got.
func closeAccount(wiring *wiring, a account, retry retryState, sent [2]int, o outcome) *account {
	answer := o.message
	a.tries, a.node, a.answered = sent[0]+sent[1], o.node, answer != nil
	wiring.Metrics.Tries.Observe(float64(a.tries))
	if answer != nil && a.took < int64(wiring.Config.SlowRequest) && wiring.Traces == nil {
		return nil
	}
	kept := a // on the heap, as only those that are kept need be
	if answer == nil {
		last := lostTo[retry.last]
		if retry.waiting {
			last = lostTo[silence]
		}
		if a.tries == 0 { // there was no time
			last = atGateway
		}
		kept.shares = append(kept.shares, share{last, kept.took - sumOf(kept.shares)})
		return &kept
	}
	for len(kept.shares) > 0 && kept.began+sumOf(kept.shares) > answer.At { // an earlier try was answered after all
		kept.shares = kept.shares[:len(kept.shares)-1]
	}
	kept.shares = append(kept.shares, share{atGateway, max(0, answer.At-kept.began-sumOf(kept.shares))})
	for i, us := range answer.Times {
		kept.shares = append(kept.shares, share{atNode[i], int64(us) * int64(time.Microsecond)})
	}
	kept.shares = append(kept.shares, share{onConnection, max(0, kept.took-sumOf(kept.shares))})
	return &kept
}

// The shares of a count or a list, beside atGateway.
const (
	onCounts = "counts"
	onPages  = "pages"
)

// spend notes what the time of a count or a list went on since its last share.
func spend(c *call, on string) {
	c.shares = append(c.shares, share{on, proc.Clock() - c.began - sumOf(c.shares)})
}

// accountOfAll is the account of a request that asked for more than one user, if it was slow; else nil.
func accountOfAll(wiring *wiring, c *call) *account {
	if took := proc.Clock() - c.began; took >= int64(wiring.Config.SlowRequest) {
		return &account{began: c.began, took: took, shares: append(c.shares, share{atGateway, took - sumOf(c.shares)})}
	}
	return nil
}

// slowestLine is the account of the line of a batch that took longest, of those that were slow; nil if none was.
func slowestLine(b batch) (slowest *account) {
	for i := range b.lines {
		if a := b.lines[i].answered.account; a != nil && (slowest == nil || a.took > slowest.took) {
			slowest = a
		}
	}
	return slowest
}

// logRequest writes a request to the log, once, that failed or was slow, with where its time went. request is what the
// client knows it by; the logs of the nodes have a write by the id that the gateway gives it.
func logRequest(wiring *wiring, r *http.Request, request string, a *response) {
	text, limit, failed := "a request was slow", wiring.Slow, a.status >= http.StatusInternalServerError
	if failed {
		text, limit = "a request failed", wiring.Failures
	}
	slow := a.account != nil && a.account.took >= int64(wiring.Config.SlowRequest)
	if !failed && !slow || !limit.Allow() {
		return
	}
	line := []any{"method", r.Method, "path", r.URL.Path, "status", a.status, "request", request}
	if a.detail != "" {
		line = append(line, "reason", a.detail)
	}
	if trace := traceID(r.Header); trace != "" {
		line = append(line, "trace", trace)
	}
	if a.account != nil {
		line = append(line, "took", time.Duration(a.account.took))
	}
	if a.account != nil && a.account.message != nil {
		line = append(line, accountLine(wiring, a.account)...)
	}
	if a.account != nil {
		line = append(line, spentOn(a.account.shares))
	}
	wiring.Log.Warn(text, line...)
}

// accountLine is what the log says of the tries of a get or a write.
func accountLine(wiring *wiring, a *account) []any {
	line := []any{"shard", a.message.Shard, "tries", a.tries}
	if a.answered {
		line = append(line, "node", wiring.Members[a.node].Name)
	}
	if a.message.Kind == wire.Write {
		line = append(line, "write", uuid.UUID(a.message.Request))
	}
	if a.reason != errUnasked {
		line = append(line, "earlier", a.reason.Error())
	}
	return line
}

// spentOn is what the log says of shares. Those that went on the same are one.
func spentOn(shares []share) slog.Attr {
	spent, at := []any(nil), map[string]int{}
	for _, s := range shares {
		if i, there := at[s.on]; there {
			spent[i] = slog.Duration(s.on, spent[i].(slog.Attr).Value.Duration()+time.Duration(s.took))
			continue
		}
		at[s.on] = len(spent)
		spent = append(spent, slog.Duration(s.on, time.Duration(s.took)))
	}
	return slog.Group("spent", spent...)
}
