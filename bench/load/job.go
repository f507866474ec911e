package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/host"
)

// Job describes a run.
type Job struct {
	Target   target.Service
	Workload workload.Workload
	Rate     float64       // operations per second
	Duration time.Duration // how long the mix of operations runs; 0 to run until Script ends
	Timeout  time.Duration
	Budget   time.Duration // the latency budget; a request that takes longer counts as late
	Width    time.Duration // the length of one time slot in the report's timeline
	Settle   time.Duration // how long to keep retrying when creating the users and when reading them back

	Connections     int
	ConnectionLimit string // why Connections is below the default; "" if it is not
	KeepAlive       bool

	Load    bool // create the initial users (the load phase)
	Mixed   bool // run the mix of operations (the run phase)
	Check   bool // keep all samples, and read all users back at the end (the check phase)
	Shared  bool // other clients may write, so counts and lists are not checked
	Partial bool // accept that some users may be unreadable at the end

	Probe   string        // a directory on the nodes' disk to probe for stalls, or ""
	MaxSync time.Duration // a synced write in Probe that takes longer counts as a disk stall

	Clock  rig.Clock
	Script Script
	Show   func(updates <-chan Progress) // displays progress until updates is closed

	// Quiesce, if set, waits after the mix until no write without a response can still take effect.
	Quiesce func() error
}

// Script acts on the cluster, for example by injecting faults, while the mix of operations runs. ctx ends when the
// job's duration has passed or the job is interrupted. start is when the run began, and mixStart is when the mix began.
type Script func(ctx context.Context, start, mixStart time.Time, events chan<- Event) error

// Meanwhile returns a script that only does some work.
func Meanwhile(work func(ctx context.Context) error) Script {
	return func(ctx context.Context, _, _ time.Time, _ chan<- Event) error { return work(ctx) }
}

// Workers is the number of requests in flight while the initial users are created and while they are read back.
const Workers = 64

// Outcome is everything that a run recorded.
type Outcome struct {
	Replication *Replication // time without an in-sync backup during the mix; nil if the target does not report it

	Died            error // set if a process of bench's own cluster exited unexpectedly
	Tally           Tally
	Samples         []target.Sample // empty unless Job.Check is set
	Stalls          []Stall         // the stalls of this process
	DiskStalls      []Stall         // the stalls of the disk that holds Job.Probe
	Events          []Event
	From            time.Duration      // when the run phase began, relative to the start of the job
	Seconds         map[string]float64 // duration of each phase
	Base            uint64             // number of users before the run
	ConnectionLimit string             // copied from Job.ConnectionLimit
	Suspended       time.Duration      // how long this machine was suspended
	Shortages       []string           // resources that this machine ran short of
	Missing         int                // number of initial users that could not be created within Job.Settle
	ReadBack        ReadBack
}

// Run executes a job, until ctx ends at the latest. Even with an error, the outcome has what was recorded until then.
func Run(ctx context.Context, j Job) (Outcome, error) {
	start := j.Clock.Now()
	suspendedBefore := suspendedTime()

	client := target.NewClient(j.Target, j.Connections, j.KeepAlive, j.Timeout, start)
	defer client.Close()

	if j.Target.Direct != "" {
		var err error
		client, err = target.ConnectDirect(ctx, client, j.Target.Direct, start.Add(j.Settle))
		if err != nil {
			return Outcome{Tally: NewTally(j.Budget, j.Width)}, err
		}
		defer client.Direct.Close()
	}

	base, err := AwaitCount(ctx, client, start.Add(j.Settle))
	if err != nil {
		return Outcome{Tally: NewTally(j.Budget, j.Width)}, err
	}

	// Start the goroutines that observe the run. They also observe how an interrupted run ends.
	in := newInbox()
	progress := make(chan Progress, 4)
	shown := make(chan struct{})
	go func() {
		defer close(shown)
		j.Show(progress)
	}()

	var o Outcome
	var collector errgroup.Group
	collector.Go(func() (err error) {
		o, err = collect(j, start, in, progress)
		return err
	})

	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx))
	var watchers errgroup.Group
	watchers.Go(func() error {
		watchStalls(watching, j.Clock, start, in.Stalls)
		return nil
	})
	if j.Probe != "" {
		watchers.Go(func() error { return probeDisk(watching, probe{j.Probe, j.MaxSync, start}, in.DiskStalls) })
	}

	g := generator{client, j.Clock, in.Samples}
	seconds := map[string]float64{}
	unpaced := rig.Schedule{MaxInFlight: min(Workers, j.Connections)}
	creates := phase{Name: workload.PhaseLoad, Schedule: unpaced, Next: workload.LoadOperation, Workload: j.Workload}

	// Create the users in batches if possible, then create any remaining ones individually.
	var missing []uint64
	if j.Load {
		loadStart := j.Clock.Now()
		keys := keysBelow(j.Workload.Records)
		if j.Target.Fields == nil && client.Direct == nil && target.SupportsBatches(client) {
			keys = createInBatches(ctx, g, creates, keys)
		}
		missing, _ = driveWithRetries(ctx, g, creates, keys, loadStart.Add(j.Settle))
		seconds[workload.PhaseLoad] = time.Since(loadStart).Seconds()
	}
	j.Workload.First += j.Workload.Records

	mix, err := runMix(ctx, g, j, in.Events)
	if mix.ran {
		seconds[workload.PhaseRun] = mix.elapsed.Seconds()
	}

	if err == nil && j.Quiesce != nil {
		err = j.Quiesce()
	}

	var readBack ReadBack
	if j.Check && ctx.Err() == nil {
		deadline := time.Now().Add(j.Settle)
		keys := keysBelow(j.Workload.Records + mix.created)
		reads := phase{Name: workload.PhaseCheck, Schedule: unpaced, Next: getOperation, Workload: j.Workload}
		unreadable, users := driveWithRetries(ctx, g, reads, keys, deadline)
		readBack = ReadBack{Attempted: true, Unreadable: len(unreadable), Present: uint64(len(users)), Users: users}

		if readBack.Unreadable == 0 && !j.Shared {
			readBack = countUsers(ctx, client, readBack, base, deadline)
			readBack = checkLists(ctx, client, readBack, base)
		}
	}

	// Stop the goroutines that observe the run. Wait only briefly for the progress display, which blocks if nothing
	// reads its output.
	stopWatching()
	err = errors.Join(err, watchers.Wait())
	err = cmp.Or(err, rig.Interrupted(ctx))
	close(in.Samples)
	host.Await(shown, dev.TellFor)

	err = errors.Join(collector.Wait(), err)
	o.From = mix.start.Sub(start)
	o.Seconds = seconds
	o.Base = base
	o.Missing = len(missing)
	o.ReadBack = readBack
	o.Replication = mix.replication
	o.ConnectionLimit = j.ConnectionLimit
	o.Suspended = (suspendedTime() - suspendedBefore).Round(time.Second)
	return o, err
}

// Flags are the settings shared by the commands that generate load.
type Flags struct {
	Records      uint64        `help:"Number of users to create before the mix of operations starts." default:"10000"`
	Keys         string        `help:"Key distribution: uniform, zipfian or latest (default: that of the mix)." enum:",uniform,zipfian,latest" default:""`
	Size         int           `help:"Minimum length of a user's name in bytes." default:"0"`
	Accounts     bool          `help:"Use realistic accounts of about 720 bytes, which do not compress well."`
	Seed         uint64        `help:"Seed of the sequence of operations." default:"1"`
	UsersSeed    uint64        `name:"users-seed" help:"Seed of the generated users. 0 picks a random one, so that runs do not share users." default:"0"`
	Connections  int           `help:"Maximum number of connections and of requests in flight. 0 means 4096, or fewer if the open-file limit is lower." default:"0"`
	KeepAlive    bool          `name:"keep-alive" help:"Reuse connections." default:"true" negatable:""`
	Timeout      time.Duration `help:"Request timeout. The default outlasts a gateway's retries, so that a late response does not count as failed." default:"10s"`
	Budget       time.Duration `help:"Latency that no request may exceed." default:"250ms"`
	MaxStall     time.Duration `name:"max-stall" help:"Longest stall of the load generator that still allows a verdict." default:"100ms"`
	Probe        string        `help:"Directory on the nodes' disk to probe for stalls. A request that overlaps a disk stall may exceed --budget without failing the run." type:"existingdir"`
	MaxSync      time.Duration `name:"max-sync" help:"A small synced write to the probed disk that takes longer than this counts as a stall." default:"100ms"`
	Settle       time.Duration `help:"How long to keep retrying when creating the users, and when reading them back at the end." default:"30s"`
	CheckTimeout time.Duration `name:"check-timeout" help:"Time limit for checking one user's history. A check that takes longer is inconclusive." default:"20s"`
	Out          string        `help:"Directory for the results." default:"results" type:"path"`
	Quiet        bool          `help:"Do not show progress."`
}

// BackgroundFlags describe the load that runs while a command measures something else, with the defaults of "bench run"
// but fewer users and connections. The flags are read-only.
var BackgroundFlags = Flags{Records: 1000, Seed: 1, Connections: 256, KeepAlive: true, Timeout: 10 * time.Second,
	Budget: 250 * time.Millisecond, MaxStall: 100 * time.Millisecond, Settle: 30 * time.Second,
	CheckTimeout: 20 * time.Second}

// BackgroundJob returns a job with BackgroundFlags that runs until its script ends.
func BackgroundJob(mix string, service target.Service, rate float64) Job {
	return NewJob(BackgroundFlags, NewWorkload(BackgroundFlags, mix), service, rate, 0)
}

// CheckFlags validates the flags.
func CheckFlags(f Flags) error {
	const positive = time.Nanosecond

	err := cmp.Or(
		rig.CheckRange("--records", f.Records, 1, rig.MaxUsers),
		rig.CheckRange("--size", f.Size, 0, rig.MaxNameSize),
		rig.CheckDuration("--timeout", f.Timeout, positive, rig.MaxWait),
		rig.CheckDuration("--budget", f.Budget, positive, rig.MaxWait),
		rig.CheckDuration("--max-stall", f.MaxStall, 0, rig.MaxWait),
		rig.CheckDuration("--max-sync", f.MaxSync, positive, rig.MaxWait),
		rig.CheckDuration("--settle", f.Settle, 0, rig.MaxWait),
		rig.CheckDuration("--check-timeout", f.CheckTimeout, positive, rig.MaxWait),
	)
	if err != nil {
		return err
	}

	if f.Budget > f.Timeout {
		return fmt.Errorf("%w: --budget %v exceeds --timeout %v: requests within the budget would time out",
			rig.ErrSettings, f.Budget, f.Timeout)
	}
	return nil
}

// NewWorkload returns the workload that the flags describe for the named mix.
func NewWorkload(f Flags, mixName string) workload.Workload {
	return workload.Prepare(workload.Workload{
		Seed:     f.Seed,
		Users:    cmp.Or(f.UsersSeed, rand.Uint64()>>32+1),
		Records:  max(1, f.Records),
		Mix:      workload.Mixes[mixName],
		Keys:     f.Keys,
		Size:     f.Size,
		Accounts: f.Accounts,
	})
}

// NewJob returns a job that creates the users, runs the mix of operations, and reads the users back. It shows no
// progress.
func NewJob(f Flags, w workload.Workload, service target.Service, rate float64, duration time.Duration) Job {
	const maxSlots = 400
	width := 100 * time.Millisecond
	for duration/width > maxSlots {
		width *= 2
	}

	return Job{
		Target:      service,
		Workload:    w,
		Rate:        rate,
		Duration:    duration,
		Timeout:     f.Timeout,
		Budget:      f.Budget,
		Width:       width,
		Settle:      f.Settle,
		Connections: max(1, f.Connections),
		KeepAlive:   f.KeepAlive,
		Load:        true,
		Mixed:       true,
		Check:       true,
		Probe:       f.Probe,
		MaxSync:     f.MaxSync,
		Clock:       rig.RealClock,
		Show:        PlainProgress(io.Discard),
	}
}
