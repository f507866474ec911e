package overload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"tandem/bench/callers"
	"tandem/bench/callers/loop"
	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/cli/dev"
)

// directStep is a closed loop of creates through the direct transport.
type directStep struct {
	Callers  int     `json:"callers"`
	Clients  int     `json:"clients"`
	MinShare float64 `json:"minShare"` // the least goodput, as a share of the first step's

	Result      loop.Sample `json:"result"`
	ViewChanges uint64      `json:"viewChanges"`
}

const manyCallers = 4000

// directSteps starts with the baseline. Separate clients have a lower target, because their requests share fewer
// system calls.
var directSteps = []directStep{
	{Callers: 256, Clients: 1},
	{Callers: manyCallers, Clients: 1, MinShare: 0.8},
	{Callers: manyCallers, Clients: 200, MinShare: 0.4},
}

// runDirect is "bench overload --direct". It ends with as many callers at the gateway, for comparison.
func runDirect(ctx context.Context, c Command) error {
	if c.Target+c.Token != "" || len(c.Header) > 0 {
		return fmt.Errorf("%w: --direct starts its own cluster, and takes no --target, --token or --header", rig.ErrSettings)
	}
	if err := cmp.Or(checkOverload(c), dev.CheckWritableDir("--out", c.Out)); err != nil {
		return err
	}

	own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: c.Nodes, Bin: c.Bin, Indexes: c.Indexes,
		Dir: filepath.Join(c.Out, "cluster"), Direct: true})
	if err != nil {
		return err
	}
	defer own.End()

	gateway := target.NewClient(target.Service{URL: own.URL}, 1, true, load.StatusTimeout, time.Now())
	defer gateway.Close()

	var steps []directStep
	for _, step := range directSteps {
		step, err = runDirectStep(ctx, gateway, target.DirectURL(own.Plan), c.Duration, step)
		if err != nil {
			break
		}
		steps = append(steps, step)
		fmt.Printf("callers %4d, clients %3d: %6.0f creates/s, %d failed; p99 %.0f ms, max %.0f ms; %d view changes\n",
			step.Callers, step.Clients, step.Result.Rate, step.Result.Failed, step.Result.P99, step.Result.Max,
			step.ViewChanges)
	}

	var rest load.Throughput
	if err == nil {
		rest, err = load.ClosedLoop(ctx, own.Plan, manyCallers, c.Duration, func(b []byte, n uint64) []byte {
			u := loop.SmallUser(int(n), 0)
			u.ID = "rest-" + u.ID
			return httpload.AppendWrite(b, http.MethodPost, string(loop.AppendJSON(nil, u)))
		})
	}
	if err == nil {
		fmt.Printf("callers %4d, one gateway: %6.0f creates/s, %d rejected\n", manyCallers, rest.Rate, rest.Rejected)
	}

	v := directVerdict(steps, rest.Rate, own.Died())
	if err != nil && v.Code != check.ExitWrong {
		return cmp.Or(rig.Interrupted(ctx), err)
	}

	err = report.WriteJSON(filepath.Join(c.Out, "overload-direct.json"),
		map[string]any{"steps": steps, "gatewayPerSecond": rest.Rate, "verdict": v})
	for _, reason := range v.Reasons {
		fmt.Println(reason)
	}
	fmt.Println(v.Summary)
	return check.ErrorOf(v, err)
}

// runDirectStep fills in the results of a step. Its view changes include those while the clients connect and warm up.
func runDirectStep(ctx context.Context, gateway target.Client, url string, d time.Duration, step directStep) (
	directStep, error) {
	meter := load.AddStatus(load.ReplicationMeter{}, load.ReadStatus(gateway))

	samples, err := callers.Run(ctx, callers.Load{Target: url, CertDir: target.CertDir(), Callers: step.Callers,
		Clients: step.Clients, Users: step.Callers, Operations: []string{loop.Create}, Duration: d})
	switch {
	case errors.Is(err, loop.ErrWarmUp):
		step.Result.Failure = err.Error()
	case err != nil:
		return step, err
	default:
		step.Result = samples[0]
	}

	replication := load.ReplicationOf(load.AddStatus(meter, load.ReadStatus(gateway)))
	if replication == nil {
		return step, errors.New("cannot count the view changes, because the gateway's /status failed")
	}
	step.ViewChanges = replication.ViewChanges
	return step, nil
}

// directVerdict judges the steps, each of which must reach the gateway's rate. died is the error for a process that has
// exited, or nil.
func directVerdict(steps []directStep, gatewayRate float64, died error) check.Verdict {
	if died != nil {
		return check.Verdict{Code: check.ExitWrong, Summary: "FAIL: a process died", Reasons: []string{died.Error()}}
	}

	var missed []string
	for _, s := range steps {
		name := fmt.Sprintf("callers %d, clients %d: ", s.Callers, s.Clients)
		if s.ViewChanges > 0 {
			missed = append(missed, fmt.Sprintf("%s%d view changes", name, s.ViewChanges))
		}
		if s.Result.Failure != "" {
			missed = append(missed, name+"requests failed: "+s.Result.Failure)
		}
		if least := max(s.MinShare*steps[0].Result.Rate, gatewayRate); s.Result.Rate < least {
			missed = append(missed, fmt.Sprintf("%s%.0f creates/s, expected at least %.0f", name, s.Result.Rate, least))
		}
	}

	if len(missed) > 0 {
		return check.Verdict{Code: check.ExitAssert, Summary: "FAIL: a target was missed", Reasons: missed}
	}
	return check.Verdict{Summary: "PASS: no view change, no failed request and no collapse"}
}
