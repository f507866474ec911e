package indexbench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/internal/api"
	"tandem/internal/cli/dev"
)

// uniqueCommand is "bench index unique".
type uniqueCommand struct {
	Records     uint64        `help:"Number of users to create first, in each cluster." default:"1000000"`
	Nodes       int           `help:"Number of nodes of each cluster." default:"3"`
	Writes      bool          `help:"Also compare creates and updates with those of a second cluster, which has no constraint." default:"true" negatable:""`
	Rounds      int           `help:"Number of rounds; every second one is in reverse order." default:"6"`
	Duration    time.Duration `help:"How long each kind of request runs in a round." default:"2s"`
	Connections int           `help:"Number of connections, each with one request in flight." default:"64"`
	LoadRate    float64       `name:"load-rate" help:"Operations per second of the background load (the mix crud) while the constraint is created." default:"500"`
	Rest        time.Duration `help:"Pause before and after the constraint is created, in which compactions finish." default:"5s"`
	rig.BinFlag
	Dir string `help:"The clusters' data directory (default: tandem-unique in the temporary directory)." type:"path"`
}

// contender is a closed loop against a cluster. request appends request number n of a round to b.
type contender struct {
	plan    dev.Plan
	request func(b []byte, round int, n uint64) []byte
}

// contest compares a baseline with what is measured against it, in this order.
type contest struct {
	name     string
	minRatio float64
	sides    [2]contender
}

// Help describes the method.
func (uniqueCommand) Help() string {
	return `It fills two clusters, and makes emails unique in one of them under load, which must make no request late.
Then pairs of closed loops run in alternating order, after a round to warm up. The median ratio of their
rates must reach:

  0.5   lookups by email, against reads by id
  0.9   updates of the name, against the other cluster
  0.5   creates, against the other cluster`
}

// Run prints the measurements. If a response is wrong or a target is missed, it returns the verdict as an error.
func (c uniqueCommand) Run(ctx context.Context) error {
	err := cmp.Or(
		load.CheckClosedLoops(c.Rounds, c.Duration, c.Connections, c.Records, c.Nodes),
		rig.CheckRange("--load-rate", c.LoadRate, 1, maxRate),
		rig.CheckDuration("--rest", c.Rest, 0, rig.MaxWait))
	if err != nil {
		return err
	}

	names := []string{"unique"}
	if c.Writes {
		names = append(names, "plain")
	}
	var plans [2]dev.Plan
	for i, name := range names {
		own, err := rig.Start(ctx, cluster.OwnSettings{Nodes: c.Nodes, Bin: c.Bin, Direct: true,
			Dir: filepath.Join(rig.TempDir(c.Dir, "tandem-unique"), name)})
		if err != nil {
			return err
		}
		defer own.End()

		plans[i] = own.Plan
		if err = load.FillOnce(ctx, target.Service{URL: own.URL}, c.Records); err != nil {
			return err
		}
	}

	verdicts, err := enableUnique(ctx, c, target.Service{URL: "http://" + plans[0].HTTP})
	if err != nil {
		return err
	}

	for _, one := range contestsOf(c, plans[0], plans[1]) {
		results, err := rig.Rounds(1+c.Rounds, len(one.sides), func(round, i int) (load.Throughput, error) {
			return load.ClosedLoop(ctx, one.sides[i].plan, c.Connections, c.Duration,
				func(b []byte, n uint64) []byte { return one.sides[i].request(b, round, n) })
		})
		if err != nil {
			return fmt.Errorf("%s: %w", one.name, err)
		}

		// The first round only warms the caches.
		text, v := report.JudgeRatio(one.name, one.minRatio, results[0][1:], results[1][1:])
		fmt.Println(text)
		verdicts = append(verdicts, v)
	}
	return check.Announce(verdicts)
}

// enableUnique makes emails unique under load. It then checks a sample of lookups, because a closed loop sees only
// their status.
func enableUnique(ctx context.Context, c uniqueCommand, service target.Service) ([]check.Verdict, error) {
	client := target.NewClient(service, connections, true, load.FillTimeout, time.Now())
	defer client.Close()
	if err := rig.Sleep(ctx, c.Rest); err != nil {
		return nil, err
	}

	enabled, err := measureUnderLoad(ctx, service, client, "enabling", c.LoadRate, func(ctx context.Context) error {
		return createConstraint(ctx, service.URL)
	})
	if err = cmp.Or(err, rig.Sleep(ctx, c.Rest)); err != nil {
		return nil, err
	}

	kind := queryKind{"lookups", c.LoadRate, load.FillTimeout, emailPath, checkEmail}
	m, err := measureQueries(ctx, client, census{records: c.Records}, kind, c.Duration)
	return []check.Verdict{enabled, judgeQueries(kind, m)}, err
}

// createConstraint makes emails unique, and waits until that is verified.
func createConstraint(ctx context.Context, url string) error {
	gateway, _ := httpapi.New(httpapi.Flags{Gateway: url}, settle) // the URL is valid
	gateway = httpapi.WithContext(ctx, gateway)

	var change api.IndexChange
	var err error
	for range rig.Attempts(ctx, time.Now().Add(settle), load.RetryPause) { // a new cluster refuses at first
		change, err = httpapi.CreateConstraint(gateway, workload.EmailField)
		if err == nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("create the constraint: %w", err)
	}

	status, err := httpapi.AwaitConstraint(gateway, workload.EmailField, change.Revision, settle, nil)
	if err == nil && status.State != api.ConstraintVerified {
		err = fmt.Errorf("the constraint was not verified: %+v", status)
	}
	return err
}

// usersPerRound is more than the longest round can create.
const usersPerRound = 1 << 28

// contestsOf returns what a run compares. Creates come last, because they add more users to the faster cluster.
func contestsOf(c uniqueCommand, unique, plain dev.Plan) []contest {
	anyUser := func() workload.User { return workload.MakeUser(load.DefaultSeed, rand.Uint64N(c.Records)) }
	get := func(b []byte, _ int, _ uint64) []byte { return appendRead(b, "/api/user/"+anyUser().ID) }
	lookUp := func(b []byte, _ int, _ uint64) []byte { return appendRead(b, emailPath(anyUser())) }
	update := func(b []byte, _ int, n uint64) []byte {
		return httpload.AppendWrite(b, "PUT", `{"id":"`+anyUser().ID+`","name":"Name `+strconv.FormatUint(n, 10)+`"}`)
	}
	create := func(b []byte, round int, n uint64) []byte {
		return appendWrite(b, workload.OpCreate, c.Records, uint64(round)*usersPerRound+n)
	}

	contests := []contest{{"lookups by email against reads by id", 0.5, [2]contender{{unique, get}, {unique, lookUp}}}}
	if !c.Writes {
		return contests
	}
	return append(contests,
		contest{"updates of names against plain ones", 0.9, [2]contender{{plain, update}, {unique, update}}},
		contest{"creates against plain ones", 0.5, [2]contender{{plain, create}, {unique, create}}})
}

func appendRead(b []byte, path string) []byte {
	return append(append(append(b, "GET "...), path...), " HTTP/1.1\r\nHost: bench\r\n\r\n"...)
}
