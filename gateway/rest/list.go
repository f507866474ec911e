package rest

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/front"
	"tandem/gateway/router"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/admit"
)

// countParameters are the query parameters of GET /api/user/count. It ignores those that only shape a page, so that a
// page's parameters can be reused for its total.
var countParameters = api.ParameterNames()

// listParameters are the query parameters of GET /api/user.
var listParameters = append([]string{"id"}, countParameters...)

var (
	errNotAdmitted = errors.New("rejected by the gate")
	errNoSlot      = errors.New("too many other lists are in flight")
)

// queryClasses has the gate's queue for each kind of work.
var queryClasses = map[router.Cost]admit.Class{
	router.CostRead: admit.Read, router.CostLookup: admit.Lookup, router.CostList: admit.List,
}

// queryUsers handles GET /api/user and GET /api/user/count.
func queryUsers(service *Service, c *call) response {
	// Check the request.
	q, bad := api.ParseListQuery(c.query, looseParameters(c)...)
	if c.pathID == "count" {
		api.MakeCount(&q)
	}
	if bad := append(c.badParams, bad...); len(bad) > 0 {
		return invalidQuery(bad, q.Position)
	}
	if denied := forbiddenQuery(service, c, &q); denied != nil {
		return *denied
	}

	// Run it.
	if isBulk(c) && !q.IsSearch { // a search could keep its turn for seconds, and the nodes pace it
		awaitTurn(service, c, admit.TurnLines)
		defer admission.EndTurn(service.Gate, admit.TurnLines, c.start)
	}
	job, stop := startJob(service, c, &q)
	defer releaseSlot(c)
	defer stop()
	for j := &job; j != nil; {
		for router.Advance(service.Router, j) {
			switch j.Step {
			case router.StepAdmit:
				j.Err = admitQuery(service, c, j)
				continue
			case router.StepLookup:
				router.Do(service.Router, lookupWave(service, c, j), c.start)
			}
			j.Err = j.Read(service.Router, j)
		}

		var probe *api.ListQuery
		if j.Err == nil {
			probe = api.CheckArrays(&q, service.Router.Views.Load().Constraints.List, j.Result.Users, j.Result.Total)
		}
		j = probeJob(service, c, probe, j.Cancel)
	}
	c.phases = job.Result.Phases
	router.ExplainScan(service.Router, &job)
	if reason := job.Result.Scan.Code; reason != "" && !q.ForbidsScan {
		service.Metrics.ScanReasons.WithLabelValues(reason).Inc()
	}

	// Check what only the result can show.
	if denied := forbiddenQuery(service, c, &q); denied != nil {
		return *denied
	}
	if bad := api.CheckPage(&q, job.Result.Users); bad != nil {
		return *parameterProblem(bad)
	}
	if bad := warnOfPlus(&q, &job); bad != nil {
		return *parameterProblem(bad)
	}

	var page []byte
	if job.Err == nil && !q.Search.Count {
		page, _ = api.EncodePage(job.Result.Users, includeOf(service, c.include))
	}

	return queryResponse(service, c, &q, &job, page)
}

// looseParameters names the parameters in which a plus may be a space.
func looseParameters(c *call) (names []string) {
	if strings.Contains(c.req.URL.RawQuery, "+") {
		_, names, _ = api.DecodeQuery(c.req.URL.RawQuery)
	}

	return names
}

// invalidQuery returns the response to bad parameters. position is that of an error in the filter, or 0.
func invalidQuery(bad []api.FieldError, position int) response {
	resp := parameterProblem(bad)
	if position > 0 {
		resp.body = api.WithPosition(api.EncodeProblem(resp.code, resp.detail, resp.fields), position)
	}

	return *resp
}

// startJob returns the job for a query. Until stop is called, a scan is canceled if its client leaves.
func startJob(service *Service, c *call, q *api.ListQuery) (job router.Job, stop func()) {
	job = router.NewJob(q, callerOf(service, c))
	if !job.MayScanAll {
		return job, func() {}
	}
	job.Cancel, stop = front.Prolong(c.writer, c.req, service.Config.ScanDeadline)

	return job, stop
}

// probeJob returns the job for a probe of api.CheckArrays, or nil without one.
func probeJob(service *Service, c *call, probe *api.ListQuery, cancel <-chan struct{}) *router.Job {
	if probe == nil {
		return nil
	}

	releaseSlot(c) // the probe is admitted separately, and the query's own page is empty
	job := router.NewJob(probe, callerOf(service, c))
	job.Cancel = cancel

	return &job
}

func callerOf(service *Service, c *call) router.Caller {
	timeout := service.Config.Deadline + time.Duration(patienceOf(service.Config.ListPatience, c))

	return router.Caller{Began: c.start, Timeout: timeout, Round: service.Config.Deadline,
		ScanTimeout: service.Config.ScanDeadline, NoLookup: c.req.Header.Get(api.NoLookupHeader) != ""}
}

// lookupWave returns the wave for a job's lookups. The connection reuses it, unless it would keep a page of users.
func lookupWave(service *Service, c *call, job *router.Job) *router.Wave {
	wave := router.LookupWave(service.Router, c.wave, job)
	c.wave = wave
	if c.slot != nil {
		c.wave = nil
	}

	return wave
}

// warnOfPlus warns of a plus that a lookup has read literally. It returns the errors of a strict query.
func warnOfPlus(q *api.ListQuery, job *router.Job) []api.FieldError {
	result := &job.Result
	if job.Err != nil || !result.LiteralPlus {
		return nil
	}

	return api.WarnOfPlus(q, result.Total > 0 || len(result.Users) > 0 || result.Next != "")
}

// queryResponse returns the response to a finished job. page has the encoded users of a list.
func queryResponse(service *Service, c *call, q *api.ListQuery, job *router.Job, page []byte) response {
	result := &job.Result
	resp := response{status: http.StatusOK, nodesTouched: result.NodesTouched, source: string(result.Source)}
	if q.Warning.Detail != "" {
		resp.warning = q.Warning.Field + ": " + q.Warning.Detail
	}
	switch {
	case errors.Is(job.Err, router.ErrScanRefused):
		resp = problem(api.CodeScanRefused, api.RefusedScan(result.Scan))
	case job.Err != nil && host.IsClosed(job.Cancel):
		resp = *clientLeft
	case job.Err != nil:
		resp = queryProblem(c, q, job.Err)
	case q.Search.Count:
		resp.body = append(strconv.AppendUint([]byte(`{"count":`), result.Total, 10), "}\n"...)
		resp.unique = uniqueFields(service)
		resp.indexed = api.FormatUniqueFields(service.Router.Views.Load().Indexed.Names)
	default:
		resp.body = page
		if c.private && service.Audit != nil {
			c.page = newAuditPage(result.Users)
		}
		resp.link = api.LinkHeader(q, result.Total, uint64(len(result.Users)), result.Next)
		if len(resp.link) > api.MaxLinkBytes {
			return problem(api.CodeInvalidParameter,
				fmt.Sprintf("the query is too long: the link to its next page would exceed %d bytes", api.MaxLinkBytes))
		}
		if !q.IsSearch {
			resp.totalCount = strconv.FormatUint(result.Total, 10)
		}

		// Like a GET by id, a lookup needs no buffer reservation if its response is small.
		var failed *response
		if c.slot != nil || len(resp.body) > api.SmallBodyBytes {
			resp.reservation, failed = reserve(service, len(resp.body), reserveBy(service, job.Deadline))
		}
		if failed != nil {
			return *failed
		}
	}
	resp.timing = result.Timing
	resp.scan = api.FormatScanReason(result.Scan) // also for a scan that has failed

	return resp
}

// uniqueFields returns the value of api.UniqueHeader.
func uniqueFields(service *Service) string {
	var fields []string
	for _, c := range service.Router.Views.Load().Constraints.List {
		if c.State != shard.Dropping {
			fields = append(fields, c.Field)
		}
	}

	return api.FormatUniqueFields(fields)
}

// admitQuery waits until a job's work may begin, or returns the error that ends the query.
func admitQuery(service *Service, c *call, job *router.Job) error {
	if class, isQueued := queryClasses[job.Cost]; isQueued {
		s, cost := noShard, 1
		if job.Cost == router.CostRead {
			s, cost = job.Shard, job.Lookups
		}
		ticket := ticketFor(service, c, class, s, 0)
		ticket.Cost = cost

		admission.Leave(service.Gate, &c.pass) // in case another source has failed
		if !admission.Enter(service.Gate, &c.pass, ticket, c.req) {
			return errNotAdmitted
		}
		if c.pass.Ticket.Patience == 0 {
			router.Hurry(job)
		}
		return nil
	}

	slots, flag := service.lists, "--lists"
	patience := service.Config.Deadline + time.Duration(c.pass.Ticket.Patience)
	if job.Cost == router.CostScan {
		// The gate would take the duration of a scan for a sign of overload.
		admission.Leave(service.Gate, &c.pass)
		releaseSlot(c)
		slots, flag = service.scans, "--scans"
		patience = service.Config.ScanDeadline / 4
		c.isScan = true
	}

	select {
	case slots <- struct{}{}: // a free slot wins, even if the time is up too
		c.slot = slots
		return nil
	default:
	}

	select {
	case slots <- struct{}{}:
		c.slot = slots
		return nil
	case <-time.After(time.Duration(c.start-host.Clock()) + patience):
	case <-job.Cancel:
	}

	return fmt.Errorf("%v: %w (%s %d)", router.ErrDeadline, errNoSlot, flag, cap(slots))
}

func releaseSlot(c *call) {
	if c.slot != nil {
		<-c.slot
		c.slot = nil
	}
}

// queryCodes has the problems that an error's own text explains.
var queryCodes = map[error]string{
	errNoSlot: api.CodeOverloaded, router.ErrBackfilling: api.CodeIndexBuilding, router.ErrNoSearch: api.CodeNoSearch,
	router.ErrNotVerified: api.CodeNotVerified, router.ErrRejected: api.CodeInternal,
}

// queryProblem returns the response to a count or a list that failed. Its detail goes into logs and traces, so it must
// not quote the email.
func queryProblem(c *call, q *api.ListQuery, err error) response {
	switch {
	case errors.Is(err, errNotAdmitted):
		return *rejectionFor(&c.pass)

	case errors.Is(err, router.ErrEmptyValue), errors.Is(err, router.ErrLargeFilter):
		return *parameterProblem([]api.FieldError{{Field: "filter", Detail: err.Error()}})

	case errors.Is(err, router.ErrNoIndex):
		name := shard.IndexNames[shard.IndexFor(&q.Filter)]
		return problem(api.CodeNoIndex,
			fmt.Sprintf("finding users by %s needs an index; create it with `tandem index create %[1]s` (%v)", name, err))

	case errors.Is(err, router.ErrTooMany):
		return problem(api.CodeTooManyMatches, fmt.Sprintf("too many users have this email: more than %d in one "+
			"shard; list without the email parameter, and filter in the client", shard.MaxEmailMatches))
	}

	for class, code := range queryCodes {
		if errors.Is(err, class) {
			return problem(code, err.Error())
		}
	}

	return problem(api.CodeUnavailable, err.Error())
}
