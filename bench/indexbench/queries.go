package indexbench

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// The targets for the 99th percentile of the queries' latency.
const (
	emailTarget = 10 * time.Millisecond
	groupTarget = 20 * time.Millisecond
)

// pageSize is the number of users in a group's first page.
const pageSize = 100

// queryKind describes one kind of query to measure. Each query picks a random user, and asks for that user's email or
// group.
type queryKind struct {
	name   string
	rate   float64
	target time.Duration
	path   func(u workload.User) string
	check  func(users *census, want workload.User, body []byte) (mismatch string)
}

// queryKinds returns the kinds of query in the order in which they are measured.
func queryKinds(c queriesCommand) []queryKind {
	return []queryKind{
		{"email", c.Rate, emailTarget, emailPath, checkEmail},
		{"group count", c.GroupRate, groupTarget, countPath, checkCount},
		{"group page", c.GroupRate, groupTarget, pagePath, checkPage},
	}
}

func emailPath(u workload.User) string { return "/api/user?email=" + url.QueryEscape(u.Email) }

func countPath(u workload.User) string {
	return "/api/user/count?group=" + strconv.FormatInt(u.Group, 10)
}

func pagePath(u workload.User) string {
	return fmt.Sprintf("/api/user?group=%d&limit=%d", u.Group, pageSize)
}

// checkEmail checks the response to a lookup by email, and returns the mismatch or "". The response must contain want.
// It may contain further users with that email only if the cluster has users that bench did not create.
func checkEmail(users *census, want workload.User, body []byte) string {
	var found []workload.User
	err := json.Unmarshal(body, &found)

	otherEmail := slices.ContainsFunc(found, func(u workload.User) bool { return u.Email != want.Email })
	if err != nil || otherEmail || !slices.Contains(found, want) || uint64(len(found)) > 1+users.others {
		return fmt.Sprintf("found %.300s, expected %+v", body, want)
	}

	return ""
}

// checkCount checks that a count equals the size of want's group, and returns the mismatch or "".
func checkCount(users *census, want workload.User, body []byte) string {
	var found struct{ Count uint64 }
	err := json.Unmarshal(body, &found)

	if size := users.groups[want.Group]; err != nil || found.Count < size || found.Count > size+users.others {
		return fmt.Sprintf("found %.300s, expected %d", body, size)
	}

	return ""
}

// checkPage checks that a page has distinct users of want's group, as many as fit, and returns the mismatch or "".
func checkPage(users *census, want workload.User, body []byte) string {
	var found []workload.User
	if err := json.Unmarshal(body, &found); err != nil {
		return fmt.Sprintf("found %.300s: %v", body, err)
	}

	seen := make(map[string]bool, len(found))
	for _, u := range found {
		if u.Group != want.Group || seen[u.ID] {
			return fmt.Sprintf("%+v belongs to another group, or is listed twice", u)
		}
		seen[u.ID] = true
	}

	size := users.groups[want.Group]
	if n := uint64(len(found)); n < min(size, pageSize) || n > min(size+users.others, pageSize) {
		return fmt.Sprintf("found %d users, expected %d", n, min(size, pageSize))
	}

	return ""
}

// connections is the maximum number of queries in flight. If a query has to wait because of this limit, the wait counts
// as part of its latency.
const connections = 256

// measurement is the result of the queries of one kind.
type measurement struct {
	latencies     []time.Duration // sorted; measured from each query's scheduled start
	lags          []time.Duration // sorted; how far behind schedule each query was sent
	failed, wrong []string
}

// outcome is the result of one query.
type outcome struct {
	latency, lag  time.Duration
	failed, wrong string
}

// measureQueries sends queries at a fixed rate, however long the responses take, and checks each response.
func measureQueries(ctx context.Context, c target.Client, users census, kind queryKind,
	duration time.Duration) (m measurement, err error) {
	count := int(math.Ceil(kind.rate * duration.Seconds()))
	outcomes := make([]outcome, count)

	// Let the client limit the queries in flight, so that a wait for a connection does not count as the generator's lag.
	schedule := rig.Schedule{Count: uint64(count), Rate: kind.rate, MaxInFlight: count, Start: time.Now()}
	for turn := range rig.Pace(ctx, rig.RealClock, schedule) {
		want := workload.MakeUser(load.DefaultSeed, rand.Uint64N(users.records))
		path := kind.path(want)
		lag := time.Since(turn.Due)
		go func() {
			defer turn.Done()

			_, body, err := target.Fetch(c, http.MethodGet, c.URL+path, target.PageTimeout)
			o := outcome{latency: time.Since(turn.Due), lag: lag}
			if err != nil {
				o.failed = fmt.Sprintf("GET %s: %v", path, err)
			} else if mismatch := kind.check(&users, want, body); mismatch != "" {
				o.wrong = fmt.Sprintf("GET %s: %s", path, mismatch)
			}
			outcomes[turn.Number] = o
		}()
	}
	if err = rig.Interrupted(ctx); err != nil {
		return m, err
	}

	for _, o := range outcomes {
		m.lags = append(m.lags, o.lag)
		m.latencies = append(m.latencies, o.latency)
		if o.failed != "" {
			m.failed = append(m.failed, o.failed)
		}
		if o.wrong != "" {
			m.wrong = append(m.wrong, o.wrong)
		}
	}
	slices.Sort(m.latencies)
	slices.Sort(m.lags)

	return m, nil
}

// measurementText formats a measurement for a terminal.
func measurementText(m measurement) string {
	lag := load.RoundDuration(report.Quantile(m.lags, 0.99))
	return fmt.Sprintf("%s; %d sent, %d failed, %d wrong; p99 of the delay in sending %v",
		report.QuantilesText(m.latencies), len(m.latencies), len(m.failed), len(m.wrong), lag)
}

// judgeQueries returns the verdict of a measurement. The verdict is inconclusive if the load generator sent the queries
// so late that this delay alone exceeds the latency target.
func judgeQueries(kind queryKind, m measurement) check.Verdict {
	code, reason := check.ExitBudget, ""

	switch {
	case len(m.wrong) > 0:
		code = check.ExitWrong
		reason = fmt.Sprintf("%d wrong responses, such as %s", len(m.wrong), m.wrong[0])
	case len(m.failed) > 0:
		reason = fmt.Sprintf("%d queries failed, such as %s", len(m.failed), m.failed[0])
	case report.Quantile(m.lags, 0.99) > kind.target:
		code = check.ExitLagged
		reason = fmt.Sprintf("the generator sent over 1 %% of the queries more than %v late", kind.target)
	case report.Quantile(m.latencies, 0.99) > kind.target:
		reason = fmt.Sprintf("the 99th percentile exceeds %v", kind.target)
	default:
		return check.Verdict{}
	}

	return check.Verdict{Code: code, Reasons: []string{kind.name + ": " + reason}}
}
