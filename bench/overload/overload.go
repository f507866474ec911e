// Package overload implements "bench overload". It measures goodput (successful requests per second) against the number
// of connections, then latency and recovery under an open-loop load of twice the peak goodput. Its load generator is
// package httpload.
package overload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/cli/dev"
	"tandem/shard"
)

// Command measures how a cluster behaves with more load than it can serve.
type Command struct {
	Target          string        `help:"http:// URL of a gateway (default: start a local cluster). Created users are not deleted."`
	Header          []string      `short:"H" help:"Header to send with every request; repeatable." sep:"none" placeholder:"'NAME: VALUE'"`
	Token           string        `help:"Bearer token to send with every request." placeholder:"TOKEN"`
	Connections     []int         `help:"Connection count of each closed-loop step, ascending; the first is the baseline." default:"256,1000,2000,4000,8000"`
	Duration        time.Duration `help:"Duration of each step." default:"10s"`
	OpenLoop        bool          `help:"End with the open loop." default:"true" negatable:""`
	Rate            float64       `help:"Requests per second of the open loop (default: twice the highest goodput)."`
	OpenConnections int           `help:"Connections of the open loop (default: 16000, or what the limit of open files allows)."`
	Size            int           `help:"Length of a user's name in bytes." default:"10"`
	Budget          time.Duration `help:"Max latency of an admitted request in the open loop." default:"250ms"`
	Timeout         time.Duration `help:"Time after which a request without a response counts as failed." default:"8s"`
	MaxMemoryMB     uint64        `name:"max-memory-mb" help:"Max peak memory of each process of the local cluster, in MiB." default:"1024"`
	Cold            bool          `help:"Also test a newly started cluster at each connection count of 4000 or more; ignored with --target." default:"true" negatable:""`
	Direct          bool          `help:"Test the direct transport of the Go client instead: 256 and 4000 callers in one client, then 4000 in 200 clients. Only --duration, --nodes, --indexes, --bin and --out apply."`
	Nodes           int           `help:"Number of nodes of the local cluster (default: 3)."`
	Indexes         string        `help:"Indexes that the local cluster starts with: email, group or both, comma-separated." placeholder:"email,group"`
	rig.BinFlag
	Out string `help:"Directory for the results." default:"results" type:"path"`
}

const (
	coldFrom        = 4000  // fewest connections for which a newly started cluster is tested
	openConnections = 16000 // default of --open-connections; just below a gateway's default --max-connections
	maxWarmUp       = time.Second
	recoveryTail    = 3 * time.Second // how long normal load continues after the overload
	settleWithin    = 30 * time.Second
	maxOverloadTime = time.Hour
)

// overloadTarget is a gateway under test.
type overloadTarget struct {
	client target.Client
	load   httpload.Load // a template; each step sets the connections and rates
	own    rig.Cluster   // the local cluster that bench started; its Plan is empty if --target is set
}

// Help describes the method.
func (Command) Help() string {
	text := `The run exits with 3 if a process dies or an acknowledged create is missing from the count, and with 2 if a
request in the open loop is neither rejected nor served within the budget.

It exits with 5 if goodput falls below 0.7 of that with the fewest connections at up to 4,000, or below 0.6
at up to 8,000. It also does so if full service takes over 1 s to return, a view changes, or a process
exceeds --max-memory-mb. The generator has one thread, and a result that it limited is inconclusive.

With --direct, no request may fail and no view may change. 4,000 callers must reach %v of the goodput of
256 in one client, and %v in 200 clients.`

	return fmt.Sprintf(text, directSteps[1].MinShare, directSteps[2].MinShare)
}

// Run performs the overload test, and prints and writes the report. Unless the test passes, it returns the verdict as
// an error.
func (flags Command) Run(ctx context.Context) error {
	c := flags
	if c.Direct {
		return runDirect(ctx, c)
	}

	files, err := rig.MaxOpenFiles()
	if err != nil {
		return err
	}
	if c.OpenConnections == 0 {
		room := int(min(files, 1<<30)) - overloadFiles
		c.OpenConnections = min(openConnections, room)
	}
	if err = cmp.Or(checkOverload(c), checkOverloadFiles(c, files)); err != nil {
		return err
	}

	access := target.AccessFlags{Header: c.Header, Token: c.Token}
	at, err := target.NewService("--target", cmp.Or(c.Target, target.LocalURL), access, target.DialectFlags{})
	if err != nil {
		return err
	}
	if err = dev.CheckWritableDir("--out", c.Out); err != nil {
		return err
	}

	r := Report{Began: time.Now(), Target: c.Target, Duration: c.Duration, Budget: c.Budget,
		MaxMemory: c.MaxMemoryMB << 20}

	for _, steps := range planOverload(c) {
		var t overloadTarget
		if c.Target == "" {
			t.own, err = rig.Start(ctx, cluster.OwnSettings{Nodes: c.Nodes, Bin: c.Bin, Indexes: c.Indexes,
				Dir: filepath.Join(c.Out, "cluster"), Direct: true})
			if err != nil {
				break
			}
			at.URL = t.own.URL
			awaitFirstLeaders(ctx, t.own.Plan)
		}

		t.client = target.NewClient(at, 1, true, load.StatusTimeout, r.Began)
		t.load, err = createLoad(c, at)
		if err == nil {
			r.Indexes = load.EnabledIndexes(at)
			var acknowledged uint64
			r, acknowledged, err = runOverloadSteps(ctx, t, steps, r)
			if c.Target == "" {
				r = inspectOwnCluster(ctx, t, acknowledged, r)
			}
		}
		t.client.Close()
		if c.Target == "" {
			t.own.End()
		}
		if err != nil {
			break
		}
	}
	if err != nil && len(r.Steps) == 0 && len(r.Wrong) == 0 {
		return err
	}

	r.Notes = overloadNotes(r)
	r.Checks = checkTargets(r)
	r.Verdict = overloadVerdict(r, err)

	return publishOverload(r, c.Out)
}

// awaitFirstLeaders waits until each shard of a new cluster has its first leader. The node that starts last may lose
// its shards, and gets them back a second later, which would count as view changes under load. A timeout can be
// ignored: those view changes then count.
func awaitFirstLeaders(ctx context.Context, plan dev.Plan) {
	layout := shard.Layout{Nodes: plan.Nodes, Shards: plan.Shards}
	hasMoved := func(v cluster.View) bool { return v.Leader != plan.Names[shard.InitialView(layout, v.Shard).Leader] }

	for deadline := time.Now().Add(settleWithin); ctx.Err() == nil && time.Now().Before(deadline); {
		views, problem := cluster.AskSync(plan.Addrs[0])
		if problem == "" && !slices.ContainsFunc(views, hasMoved) {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// overloadFiles is how many file descriptors bench and a gateway may need besides the connections of the load.
const overloadFiles = 128

// checkOverload reports invalid settings.
func checkOverload(c Command) error {
	switch {
	case len(c.Connections) == 0 || c.Connections[0] < 1 || !slices.IsSorted(c.Connections):
		return fmt.Errorf("%w: --connections: expected ascending numbers of at least 1, found %v",
			rig.ErrSettings, c.Connections)
	case c.Target != "" && (c.Nodes != 0 || c.Bin+c.Indexes != ""):
		return fmt.Errorf("%w: --nodes, --indexes and --bin are for bench's own cluster, not for --target",
			rig.ErrSettings)
	case strings.HasPrefix(strings.ToLower(c.Target), "https:"):
		return fmt.Errorf("%w: --target: expected http://host:port; overload does not support TLS", rig.ErrSettings)
	case c.Rate != 0 && !(c.Rate >= 1 && c.Rate <= rig.MaxRate):
		return fmt.Errorf("%w: --rate: expected a number from 1 to %.0f, found %v",
			rig.ErrSettings, rig.MaxRate, c.Rate)
	}

	return cmp.Or(
		rig.CheckDuration("--duration", c.Duration, httpload.SlotWidth, maxOverloadTime),
		rig.CheckDuration("--timeout", c.Timeout, time.Millisecond, time.Minute),
		rig.CheckDuration("--budget", c.Budget, time.Nanosecond, c.Timeout),
		rig.CheckRange("--size", c.Size, 1, rig.MaxNameSize),
		rig.CheckRange("--max-memory-mb", c.MaxMemoryMB, 1, 1<<30),
		rig.CheckNodes(cmp.Or(c.Nodes, rig.DefaultLayout.Nodes)))
}

// checkOverloadFiles returns an error if the requested connections would exceed the limit on open files. Go has already
// raised the soft limit to the hard one.
func checkOverloadFiles(c Command, limit uint64) error {
	for _, n := range c.Connections {
		if _, _, err := rig.Connections(n, overloadFiles); err != nil {
			return err
		}
	}

	return rig.CheckRange("--open-connections (see ulimit -n)", c.OpenConnections, 1,
		float64(limit)-overloadFiles)
}

// planOverload returns the steps to run, grouped by cluster. Each cold-start step gets a new cluster. The last cluster,
// or the one given by --target, gets a warm-up, a step for each value of --connections, and a final step at a fixed
// rate (the open loop).
func planOverload(c Command) [][]overloadStep {
	var plans [][]overloadStep
	warm := []overloadStep{{Kind: stepWarmUp, Connections: c.Connections[0]}}

	for i, n := range c.Connections {
		name := fmt.Sprintf("%d connections", n)
		warm = append(warm, overloadStep{Name: name, Kind: stepClosed, Connections: n})
		if c.Cold && c.Target == "" && i > 0 && n >= coldFrom {
			plans = append(plans, []overloadStep{{Name: name + ", cold", Kind: stepCold, Connections: n}})
		}
	}
	if c.OpenLoop {
		warm = append(warm, overloadStep{Kind: stepOpen, Connections: c.OpenConnections, Rate: c.Rate})
	}

	return append(plans, warm)
}

// createLoad returns a load that creates users. The gateway chooses their ids, so that all requests are the same.
func createLoad(c Command, at target.Service) (httpload.Load, error) {
	load := httpload.Load{Duration: c.Duration, Budget: c.Budget, Timeout: c.Timeout}

	ctx, cancel := context.WithTimeout(context.Background(), target.LookupTimeout)
	defer cancel()
	host, port := target.HostPort(at.URL)
	// Dial once to find out which of the host's addresses is reachable.
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
	if err != nil {
		return load, fmt.Errorf("%w: %w", target.ErrUnreachable, err)
	}
	defer conn.Close()
	load.Addr, err = netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return load, err
	}

	body, err := json.Marshal(map[string]any{"name": strings.Repeat("n", c.Size), "email": "a@example.org", "group": 1})
	if err != nil {
		return load, err
	}
	request, err := http.NewRequest(http.MethodPost, at.URL+"/api/user/", io.NopCloser(bytes.NewReader(body)))
	if err != nil {
		return load, err
	}
	request.ContentLength = int64(len(body))
	request.Header = http.Header{"Content-Type": {"application/json"}, "User-Agent": {""}}
	maps.Copy(request.Header, at.Header)
	request.Host = cmp.Or(at.Header.Get("Host"), request.Host)

	var text bytes.Buffer
	err = request.Write(&text)
	load.Request = text.Bytes()

	return load, err
}

// runOverloadSteps runs the steps against one cluster and adds their results to r. It also returns how many creates
// were acknowledged.
func runOverloadSteps(ctx context.Context, t overloadTarget, steps []overloadStep, r Report) (Report, uint64, error) {
	if _, err := load.AwaitCount(ctx, t.client, time.Now().Add(settleWithin)); err != nil {
		return r, 0, err
	}

	acknowledged := uint64(0)
	for _, step := range steps {
		spec := t.load
		switch knee := kneeOf(r); step.Kind {
		case stepWarmUp:
			spec.Duration = min(spec.Duration, maxWarmUp)
		case stepOpen:
			step.Rate = cmp.Or(step.Rate, max(1, 2*knee))
			step.TailRate = max(1, min(knee, step.Rate)/2)
			step.Name = fmt.Sprintf("open loop, %.0f/s", step.Rate)
			spec.Tail = recoveryTail
		}
		spec.Stop = ctx.Done()
		spec.Connections = step.Connections
		spec.Rate = step.Rate
		spec.TailRate = step.TailRate

		// Wait for the replica repairs that the previous step caused, so that they do not affect the next measurement.
		// A timeout can be ignored: the step's replication figures then show the time spent without an in-sync backup.
		if len(t.own.Plan.Addrs) > 0 && step.Kind != stepCold {
			_ = cluster.AwaitSync(t.own.Plan.Addrs, settleWithin)
		}
		meter := load.AddStatus(load.ReplicationMeter{}, load.ReadStatus(t.client))

		result, err := httpload.Run(spec)
		acknowledged += result.Acknowledged
		if err = loadError(ctx, step, result, err); err != nil {
			return r, acknowledged, err
		}
		if step.Kind == stepWarmUp {
			continue
		}

		step = measuredStep(step, spec, result)
		step.Latency = report.LatencyOf(result.Latency)
		step.Bottleneck = bottleneckOf(step)
		step.Replication = load.ReplicationOf(load.AddStatus(meter, load.ReadStatus(t.client)))
		if step.Kind == stepOpen {
			step.Timeline = result.Slots
			step.Recovery = recoveryOf(result.Slots[spec.Duration/httpload.SlotWidth:])
		}

		r.Steps = append(r.Steps, step)
		dev.Tell("%s: goodput %.0f/s\n", step.Name, step.Goodput)
	}

	return r, acknowledged, nil
}

// loadError returns the error that must end the run after a step, or nil if the run can continue.
func loadError(ctx context.Context, step overloadStep, result httpload.Result, err error) error {
	switch {
	case ctx.Err() != nil:
		return dev.ErrInterrupted
	case errors.Is(err, httpload.ErrUnreachable):
		return fmt.Errorf("%w: %w", target.ErrUnreachable, err)
	case err != nil:
		return fmt.Errorf("%w: %w", cluster.ErrOwn, err)
	case step.Kind == stepWarmUp && result.Acknowledged == 0 && result.Failure != "":
		return fmt.Errorf("no user could be created: %s", result.Failure)
	}

	return nil
}

// inspectOwnCluster records the peak memory of the processes, and checks that none has died and no user is missing.
func inspectOwnCluster(ctx context.Context, t overloadTarget, acknowledged uint64, r Report) Report {
	peaks := cluster.PeakMemory(t.own.Plan.Dir)
	for name, before := range r.Memory {
		peaks[name] = max(peaks[name], before)
	}
	r.Memory = peaks

	if err := t.own.Died(); err != nil {
		r.Wrong = append(r.Wrong, err.Error())
		return r
	}

	switch count, err := load.AwaitCount(ctx, t.client, time.Now().Add(settleWithin)); {
	case errors.Is(err, dev.ErrInterrupted):
	case err != nil:
		r.Wrong = append(r.Wrong, "count the users after the overload: "+err.Error())
	case count < acknowledged:
		r.Wrong = append(r.Wrong, fmt.Sprintf("%d creates were acknowledged, but the cluster counts only %d users",
			acknowledged, count))
	}

	return r
}
