package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/wire/api"
)

// DrillCommand is "bench drill".
type DrillCommand struct {
	Duration    time.Duration `help:"No round begins after this time, except the first." default:"2m"`
	Seed        uint64        `help:"Seed of the first round; each further round takes the next number." default:"1"`
	SyncTimeout time.Duration `name:"sync-timeout" help:"How long the operator may take to make the cluster healthy." default:"3m"`
	Verbose     bool          `help:"Also print the story of a round that passes."`
	rig.BinFlag
	Out string `help:"Directory for the clusters of failed rounds." default:"results/drill" type:"path"`
}

// Help describes the method.
func (DrillCommand) Help() string {
	return `Each round starts three to five nodes, with or without TLS. With an odd seed, two or three faults hit them
while they serve, are founded, move or rebuild replicas, or check a constraint: kills, pauses, partitions,
full disks, wrong clocks, corrupt files, and lost disks or machines. The even seeds take turns to restore a
snapshot, omit a volume, lose a disk during a drain, and leave the cluster to heal itself. Then an operator
does what the status advises.

The cluster must become healthy and serve requests. No shard may have fewer users than an intact disk had,
or than a dry run announced. A failed round prints its story and keeps its directory; the run continues,
and exits with 3. A seed repeats the faults, but not the timing. It needs linux/amd64 and a C compiler.`
}

// drillSettings override some of the soak's settings.
var drillSettings = []string{"TANDEM_EVENT_RETENTION=0", "TANDEM_TABLE_KB=256", "TANDEM_SCRUB_EVERY=1m"}

// drill is the state of one round. The writers use only its scene, its client and the acknowledged users.
type drill struct {
	scene
	story    story
	ledger   ledger
	http     *http.Client
	machines map[string]machine
	spare    string   // a node that has been started, but not added yet
	exports  []string // the files to import once the cluster is healthy
	refusal  string   // the output of the last command that failed
}

// Run plays rounds until the time is up.
func (c DrillCommand) Run(ctx context.Context) error {
	err := cmp.Or(
		rig.CheckDuration("--duration", c.Duration, 0, rig.MaxRunTime),
		rig.CheckDuration("--sync-timeout", c.SyncTimeout, time.Nanosecond, rig.MaxWait),
		dev.CheckWritableDir("--out", c.Out))
	if err != nil {
		return err
	}

	var failed []uint64
	seed := c.Seed
	for end := time.Now().Add(c.Duration); seed == c.Seed || time.Now().Before(end); seed++ {
		began := time.Now()
		var diary strings.Builder
		d := &drill{story: makeStory(seed), machines: map[string]machine{}, http: &http.Client{Timeout: drillTimeout},
			scene: scene{Command: Command{Seed: seed, SyncTimeout: c.SyncTimeout, BinFlag: c.BinFlag, Out: c.Out},
				ctx: ctx, diary: log.New(&diary, "", log.Ltime|log.Lmicroseconds)}}
		fmt.Printf("seed %d: %v\n", seed, d.story)

		own, err := startDrill(d)
		if err != nil {
			return err
		}
		var left users
		lost := 0
		if err = populate(d); err == nil {
			err = playStory(d)
		}
		if err == nil {
			left, err = operate(d)
		}
		if err == nil {
			lost, err = judge(&d.ledger, left, mustKeepAll(d.story))
		}
		if err != nil {
			saveStatus(d.scene)
		}
		for _, child := range dev.Running(own.Plan.Dir) { // a handover would only take time
			_ = own.Do(cluster.Step{Kind: cluster.FaultKill, Node: child.Name})
		}
		own.End()

		switch {
		case ctx.Err() != nil:
			return dev.ErrInterrupted
		case err == nil:
			if c.Verbose {
				fmt.Print(&diary)
			}
			fmt.Printf("  passed after %v; users lost as announced: %d\n", time.Since(began).Round(time.Second), lost)
			err = os.RemoveAll(own.Plan.Dir)
		default:
			failed = append(failed, seed)
			fmt.Fprintf(&diary, "FAIL: seed %d: %v\n", seed, err)
			fmt.Printf("%sthe logs, data and status are in %s; repeat it with --seed %d --duration 0s\n\n", &diary,
				own.Plan.Dir, seed)
			err = os.WriteFile(filepath.Join(own.Plan.Dir, "faults.txt"), []byte(diary.String()), 0o644)
		}
		if err != nil {
			return err
		}
	}

	v := check.Verdict{Summary: fmt.Sprintf("PASS: seeds %d to %d", c.Seed, seed-1)}
	if len(failed) > 0 {
		v = check.Verdict{Code: check.ExitWrong, Summary: fmt.Sprintf("FAIL: seeds %v, of %d", failed, seed-c.Seed)}
	}
	fmt.Println("exempt: requests may fail until the cluster is healthy again, because each round has several faults")
	fmt.Println(v.Summary)
	return check.ErrorOf(v, nil)
}

// drillTimeout limits a request, and how long requests may fail while the status says that the cluster is healthy.
const drillTimeout = 15 * time.Second

// startDrill starts the cluster of a round.
func startDrill(d *drill) (own rig.Cluster, err error) {
	set := cluster.OwnSettings{Nodes: d.story.nodes, Shards: shards, Bin: d.Bin, Disks: true,
		Dir:    filepath.Join(d.Out, "seed-"+strconv.FormatUint(d.Seed, 10)),
		Env:    slices.Concat(settings, drillSettings, []string{"TANDEM_ALONE_AFTER=" + d.story.aloneAfter}),
		Direct: !slices.Contains(d.story.faults, cluster.FaultCut)}
	if d.story.activity == whileHealing {
		set.Env = append(set.Env, "TANDEM_HEAL_AFTER="+healAfter.String())
	}
	if d.story.unique {
		set.Indexes = uniqueField + ":unique"
	}

	certs := ""
	if d.story.tls {
		certs = filepath.Join(d.Out, "certs")
		self, _ := os.Executable() // without it, the command fails
		node := proc.Binary(cmp.Or(d.Bin, filepath.Dir(self)), "node")
		names := strings.Join(dev.NodeNames(5), ",")
		out, err := exec.Command(node, "certs", "init", "--if-missing", "--dir", certs, "--nodes", names).CombinedOutput()
		if err != nil {
			return own, fmt.Errorf("create certificates: %w: %s", err, out)
		}
	}
	if err = os.Setenv(dev.CertsVariable, certs); err != nil {
		return own, err
	}

	own, err = rig.Start(d.ctx, set)
	if err != nil {
		return own, err
	}
	d.site = cluster.Site{Plan: own.Plan, Do: own.Do, Limit: d.SyncTimeout}
	d.gateway, _ = httpapi.New(httpapi.Flags{Gateway: own.URL}, drillTimeout) // the URL is valid
	d.gateway = httpapi.WithContext(d.ctx, d.gateway)
	for i, name := range own.Plan.Names {
		d.machines[name] = machine{address: own.Plan.Addrs[i]}
	}
	return own, nil
}

// populate creates the first users, unless the story begins before the founding.
func populate(d *drill) error {
	d.ledger = ledger{copies: map[string][shards]int{}, announced: map[int]int{}}
	if d.story.activity != whileFounding {
		d.ledger.before = residents
	}
	for s := range shards {
		d.ledger.acknowledged[s].Store(int64(d.ledger.before))
		var all []workload.User
		for n := range d.ledger.before {
			all = append(all, nthUser(s, n))
		}
		for batch := range slices.Chunk(all, 60) {
			if err := await(d.scene, "create users", func() error { return createUsers(d, batch...) }); err != nil {
				return err
			}
		}
	}

	// A purge begins by writing the table files, without which there is nothing to corrupt.
	if slices.Contains(d.story.faults, stepCorrupt) {
		if err := await(d.scene, "purge", func() error { return errorOf(httpapi.Purge(d.gateway, "drill")) }); err != nil {
			return err
		}
		pause(d.ctx, 3*time.Second)
	}
	return rig.AwaitSync(d.ctx, d.site.Plan.Addrs, d.SyncTimeout)
}

// playStory executes the story's steps while users are created.
func playStory(d *drill) error {
	var writers sync.WaitGroup
	defer writers.Wait()
	writing, stop := context.WithCancel(d.ctx)
	defer stop()

	for i, next := range d.story.steps {
		takeCensus(d)
		if err := actions[next.Kind](d, next); err != nil && !errors.Is(err, errRefused) {
			return err
		}
		if i == 0 { // not earlier, or they could write to the cluster that planUnfound erases
			for s := range shards {
				writers.Go(func() { keepWriting(writing, d, s) })
			}
		}
		pause(d.ctx, next.then)
	}
	return nil
}

// operate follows the status until the cluster is healthy and serves requests, and returns its users.
func operate(d *drill) (left users, err error) {
	d.diary.Printf("the operator arrives; users seen on intact disks, by shard: %v", d.ledger.copies)
	remembered := memory{tries: counts{}}
	lastIll, failures := time.Now(), 0

	for range rig.Attempts(d.ctx, time.Now().Add(d.SyncTimeout), time.Second) {
		if err = d.site.Do(cluster.Step{Kind: cluster.FaultLook}); err != nil {
			return nil, err
		}
		_, o, statusErr := httpapi.Status(d.gateway)
		if err = cmp.Or(statusErr, checkHealth(o)); err == nil {
			for _, file := range d.exports {
				err = cmp.Or(err, runCommand(d, typed("tandem import "+file+" --on-conflict skip", "", 0)))
			}
			if err == nil {
				left, err = probe(d, o)
			}
			failures++
			if err == nil {
				return left, nil
			} else if failures > 2 && time.Since(lastIll) > drillTimeout {
				return nil, fmt.Errorf("the status says HEALTHY, but %w", err)
			}
			continue
		}
		lastIll, failures = time.Now(), 0
		if slices.Contains(o.Ring, d.spare) { // a command that failed has added it after all
			d.spare = ""
		}

		r := choose(&remembered, readStatus(d, o), time.Now())
		if r.steps == nil {
			continue
		}
		d.diary.Print(r.why)
		refused := false
		for _, next := range r.steps {
			if refused && next.Kind == stepType {
				continue
			}
			if err := actions[next.Kind](d, next); errors.Is(err, errRefused) {
				refused = true
			} else if err != nil {
				return nil, err
			}
		}
		if !refused && r.patience != beforeHarmless { // see what that has changed
			remembered.since, d.refusal = nil, ""
		}
	}
	return nil, fmt.Errorf("no way back to health within %v (--sync-timeout): %w", d.SyncTimeout, err)
}

// probe writes to every shard, looks a user up, compares the replicas, and returns all users.
func probe(d *drill, o api.Overview) (users, error) {
	if d.story.unique && len(o.Unique) == 0 {
		return nil, errors.New("the constraint of --indexes is missing")
	}
	for s := range shards {
		if err := createUsers(d, nthUser(s, -1)); err != nil {
			return nil, err
		}
	}

	left := users{}
	for query := (url.Values{"limit": {"100"}, "after": {""}}); ; {
		page, next, err := httpapi.ReadUsers(d.gateway, query)
		if err != nil {
			return nil, fmt.Errorf("a list fails: %w", err)
		}
		for _, u := range page {
			left[u.ID] = workload.User{ID: u.ID, Name: u.Name, Email: u.Email, Attributes: string(u.Attributes)}
		}

		if len(o.Unique) > 0 && len(page) > 0 {
			if found, _, err := httpapi.ReadUsers(d.gateway, url.Values{uniqueField: {page[0].ID}}); len(found) != 1 {
				return nil, errors.Join(fmt.Errorf("a lookup of %s finds %d users", page[0].ID, len(found)), err)
			}
		}
		if next == "" {
			break
		}
		query.Set("after", next)
	}

	var addrs []string
	for _, name := range o.Ring {
		addrs = append(addrs, d.machines[name].address)
	}
	if failures := check.ReplicaFailures(check.Replicas(addrs, requestTimeout)); len(failures) > 0 {
		return nil, fmt.Errorf("the replicas do not match: %q", failures)
	}
	return left, nil
}
