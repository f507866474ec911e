package rest

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/router"
	"tandem/wire"
	"tandem/wire/proc"
)

// The shares of a count or a list, beside router.PhaseGateway.
const (
	onCounts = "counts"
	onPages  = "pages"
)

// spend notes what the time of a count or a list went on since its last share.
func spend(c *call, on string) {
	c.shares = append(c.shares, router.Phase{Name: on, Duration: proc.Clock() - c.began - router.TotalTime(c.shares)})
}

// accountOfAll is the account of a request that asked for more than one user, if it was slow; else nil.
func accountOfAll(service *Service, c *call) *router.Timing {
	if took := proc.Clock() - c.began; took >= int64(service.Config.SlowRequest) {
		return &router.Timing{Start: c.began, Duration: took, Phases: append(c.shares, router.Phase{Name: router.PhaseGateway, Duration: took - router.TotalTime(c.shares)})}
	}
	return nil
}

// slowestLine is the account of the line of a batch that took longest, of those that were slow; nil if none was.
func slowestLine(b batch) (slowest *router.Timing) {
	for i := range b.lines {
		if a := b.lines[i].answered.account; a != nil && (slowest == nil || a.Duration > slowest.Duration) {
			slowest = a
		}
	}
	return slowest
}

// logRequest writes a request to the log, once, that failed or was slow, with where its time went. request is what the
// client knows it by; the logs of the nodes have a write by the id that the gateway gives it.
func logRequest(service *Service, r *http.Request, request string, a *response) {
	text, limit, failed := "a request was slow", service.slow, a.status >= http.StatusInternalServerError
	if failed {
		text, limit = "a request failed", service.failures
	}
	slow := a.account != nil && a.account.Duration >= int64(service.Config.SlowRequest)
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
		line = append(line, "took", time.Duration(a.account.Duration))
	}
	if a.account != nil && a.account.Message != nil {
		line = append(line, accountLine(service, a.account)...)
	}
	if a.account != nil {
		line = append(line, spentOn(a.account.Phases))
	}
	service.Log.Warn(text, line...)
}

// accountLine is what the log says of the tries of a get or a write.
func accountLine(service *Service, a *router.Timing) []any {
	line := []any{"shard", a.Message.Shard, "tries", a.Attempts}
	if a.Responded {
		line = append(line, "node", service.Router.Members[a.Node].Name)
	}
	if a.Message.Kind == wire.Write {
		line = append(line, "write", uuid.UUID(a.Message.Request))
	}
	if a.LastError != router.ErrNotAttempted {
		line = append(line, "earlier", a.LastError.Error())
	}
	return line
}

// spentOn is what the log says of shares. Those that went on the same are one.
func spentOn(shares []router.Phase) slog.Attr {
	spent, at := []any(nil), map[string]int{}
	for _, s := range shares {
		if i, there := at[s.Name]; there {
			spent[i] = slog.Duration(s.Name, spent[i].(slog.Attr).Value.Duration()+time.Duration(s.Duration))
			continue
		}
		at[s.Name] = len(spent)
		spent = append(spent, slog.Duration(s.Name, time.Duration(s.Duration)))
	}
	return slog.Group("spent", spent...)
}
