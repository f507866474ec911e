// Peers compares Tandem with PostgreSQL, etcd and NATS: their throughput, and their service beside a dead or a sick
// node. Run it with "make compare"; docs/internals/testing.md describes the method.
//
// It is a separate module, so that the peers' dependencies stay out of Tandem's go.mod. etcd and NATS are
// built from the tool directives in this module's go.mod. It imports no Tandem package, because Tandem's newer
// libraries would then replace the versions that etcd and NATS were released with. For that reason a separate
// program, bench/callers/direct, calls Tandem's Go client.
package main

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/measure"
	"tandem/bench/peers/system"
)

const (
	// gcPercent is the GOGC of this process. A high value saves CPU time, because the etcd and NATS clients allocate
	// for every request.
	gcPercent = 400

	// coresPerThread sets this process's GOMAXPROCS to half the cores. On two cores, every system's client used more
	// CPU time with two threads than with one.
	coresPerThread = 2
)

type flags struct {
	Systems []string `help:"Systems to compare. tandem uses REST. tandem-direct uses the Go client without the gateway, and like postgres takes part only in the throughput. etcd-fast has a shorter election timeout, and takes no part in the throughput. nats-cas updates by a get and a conditional put, and takes part only in the updates. With postgres or --other, sign-ups with a unique email are measured too." enum:"tandem,tandem-direct,postgres,etcd,etcd-fast,nats,nats-cas" default:"tandem,tandem-direct,postgres,etcd,etcd-fast,nats,nats-cas"`
	Only    string   `help:"Run only one part: throughput, counter (16 callers increment one account, in tandem and postgres), jobs (import, export, restore, index build and login, in the same two), failover or sickness." enum:",throughput,counter,jobs,failover,sickness" default:"" placeholder:"PART"`
	Strict  bool     `help:"Also fail if a target for the throughput, the counter or the memory is missed."`

	Rounds   int           `help:"Number of rounds for the throughput, the counter and the jobs." default:"5"`
	Duration time.Duration `help:"How long each operation (update, read, create, sign-up, login) is measured in a round." default:"3s"`
	Callers  []int         `help:"Numbers of concurrent callers, each with one request in flight. Each number gets its own rounds." default:"64,256"`
	Users    int           `help:"Number of users that are updated and read, and of accounts in the jobs." default:"20000"`
	Accounts bool          `help:"Use realistic accounts of about 720 bytes, which do not compress well."`
	Trials   int           `help:"Number of trials for each fault and each sickness." default:"3"`

	ReadDuration    time.Duration `help:"How long reads are measured instead. Unlike writes, they need no time for compactions." placeholder:"DURATION"`
	CounterDuration time.Duration `help:"How long the counter is measured in a round." default:"1m"`
	CounterPool     int           `help:"How many of the counter's callers PostgreSQL serves at a time. The others wait in the client instead of for the row's lock, which is faster." default:"1"`

	SyncDelay string `help:"Emulate a slow disk by adding this time, such as 2ms, to each durable write of every server." placeholder:"DURATION"`

	Bin         string `help:"Directory of Tandem's binaries." default:"bin" type:"path"`
	PeersBin    string `help:"Directory of etcd, nats-server, direct and syncdelay." default:"bin/peers" type:"path"`
	PostgresBin string `help:"Directory of PostgreSQL's programs (default: the newest in /usr/lib/postgresql)." type:"path"`
	Other       string `help:"Directory of another build's binaries, which adds the system other, and beside tandem-direct also other-direct. The latter uses this build's Go client." type:"existingdir" placeholder:"BIN"`
	Dir         string `help:"Directory on a disk, for the clusters' temporary data." default:"/var/tmp" type:"existingdir"`
	Out         string `help:"Directory for comparison.txt, comparison.json and comparison.svg." default:"results/compare" type:"path"`
	Port        int    `help:"First of the nine loopback ports that a cluster may use." default:"7700"`
}

// Validate is called by kong.
func (f flags) Validate() error {
	switch {
	case len(f.Callers) == 0 || min(f.Rounds, f.Trials, slices.Min(f.Callers)) < 1 || f.Duration <= 0:
		return errors.New("--rounds, --trials, --callers and --duration must be positive")
	case f.ReadDuration < 0 || f.CounterDuration <= 0:
		return errors.New("--read-duration and --counter-duration must be positive")
	case f.CounterPool < 1:
		return errors.New("--counter-pool must be positive")
	case len(slices.Compact(slices.Sorted(slices.Values(f.Callers)))) < len(f.Callers):
		return errors.New("--callers must not repeat a number")
	case f.Users < slices.Max(f.Callers):
		return errors.New("--users must be at least --callers")
	case f.Port < 1 || f.Port > math.MaxUint16-system.Ports+1:
		return fmt.Errorf("--port must be between 1 and %d", math.MaxUint16-system.Ports+1)
	}
	return nil
}

func main() {
	var f flags
	parsed := kong.Parse(&f, kong.Description("Compare Tandem with PostgreSQL, etcd and NATS."))
	parsed.FatalIfErrorf(system.CoarsenTimers())
	debug.SetGCPercent(gcPercent)
	runtime.GOMAXPROCS(max(1, runtime.NumCPU()/coresPerThread))

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	err := compare(ctx, f)
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	stop()
	parsed.FatalIfErrorf(err)
}

func compare(ctx context.Context, f flags) error {
	if err := cmp.Or(system.CheckDisk(f.Dir), os.MkdirAll(f.Out, 0o755)); err != nil {
		return err
	}

	disk := system.SlowDisk{Program: filepath.Join(f.PeersBin, "syncdelay"), Delay: f.SyncDelay}
	if err := system.CheckSlowDisk(disk); err != nil {
		return fmt.Errorf(`--sync-delay, as set by "make compare SYNC_DELAY=2ms": %w`, err)
	}

	p := plan{Site: system.Site{Dir: f.Dir, Port: f.Port, Disk: disk, CounterPool: f.CounterPool}, Progress: os.Stderr,
		ClientEnv: []string{fmt.Sprint("GOGC=", gcPercent), fmt.Sprint("GOMAXPROCS=", runtime.GOMAXPROCS(0))}}
	setup := measure.Setup{Cores: runtime.NumCPU(), Callers: f.Callers[0], CallerCounts: f.Callers, Users: f.Users,
		Rounds: f.Rounds, Seconds: f.Duration.Seconds(), Trials: f.Trials, Accounts: f.Accounts,
		SyncDelay: f.SyncDelay, ReadSeconds: f.ReadDuration.Seconds(), CounterSeconds: f.CounterDuration.Seconds(),
		CounterPool: f.CounterPool}
	known := []system.System{system.Tandem(f.Bin), system.DirectTandem(f.Bin, f.PeersBin), system.Etcd(f.PeersBin),
		system.FastEtcd(f.PeersBin), system.NATS(f.PeersBin), system.ConditionalNATS(f.PeersBin),
		system.Postgres(f.PostgresBin)}
	known = slices.DeleteFunc(known, func(s system.System) bool { return !slices.Contains(f.Systems, s.Name) })
	if f.Other != "" {
		known = append(known, system.Other(system.Tandem(f.Other)))
	}
	if f.Other != "" && slices.Contains(f.Systems, measure.Direct) {
		known = append(known, system.Other(system.DirectTandem(f.Other, f.PeersBin)))
	}
	for _, s := range known {
		takesPart := map[string]bool{"": true, "throughput": !s.FailoverOnly, "counter": s.Increments, "jobs": s.Jobs,
			"failover": !s.ThroughputOnly, "sickness": !s.ThroughputOnly}
		if !takesPart[f.Only] {
			continue
		}

		version, err := versionOf(s)
		if err != nil {
			return fmt.Errorf("%w; %s", err, cmp.Or(s.Remedy, `"make compare" builds the programs`))
		}
		p.Systems = append(p.Systems, s)
		setup.Systems = append(setup.Systems, measure.SystemInfo{Name: s.Name, Version: version, StaleReads: s.StaleReads})
	}
	if len(p.Systems) == 0 {
		return errors.New("--systems and --only leave nothing to measure")
	}

	files, err := os.MkdirTemp(f.Dir, "jobs-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(files)
	p.Files = files

	var samples []loop.Sample
	for _, load := range loadsOf(f) {
		more, err := runRounds(ctx, p, load, f.Rounds)
		if err != nil {
			return err
		}
		samples = append(samples, more...)
	}

	var trials []measure.Trial
	var sick []measure.SickTrial
	if includes(f, "failover") {
		trials, err = runTrials(ctx, p, f.Trials, []string{measure.Kill, measure.Pause}, measure.Failover)
	}
	if includes(f, "sickness") && err == nil {
		sick, err = runTrials(ctx, p, f.Trials, measure.Sicknesses, measure.Sick)
	}
	if err != nil && len(samples)+len(trials) == 0 { // otherwise, still report the parts that have finished
		return err
	}

	r := measure.NewReport(setup, samples, trials)
	r.SickTrials = sick
	if err := errors.Join(err, publish(r, f.Out)); err != nil {
		return err
	}
	if s, failed := r.Failure(); failed {
		return fmt.Errorf("%s, round %d: %d %ss failed: %s", s.System, s.Round, s.Failed, s.Operation, s.Failure)
	}
	if f.Strict && slices.ContainsFunc(r.Targets, func(t measure.Target) bool { return !t.Met }) {
		return errors.New("a target was missed")
	}
	return nil
}

func includes(f flags, part string) bool { return f.Only == "" || f.Only == part }

// loadsOf returns the loads of the counter, the jobs and the throughput. Sign-ups need a rival that has unique emails
// too, and accounts, because small users share one email.
func loadsOf(f flags) (loads []measure.Load) {
	if includes(f, "counter") {
		loads = append(loads, measure.Load{Callers: measure.CounterCallers, Duration: f.CounterDuration, Counter: true})
	}
	if includes(f, "jobs") {
		loads = append(loads, measure.Load{Callers: 1, Users: f.Users, Duration: f.Duration, Jobs: true},
			measure.Load{Callers: 1, Users: f.Users, Jobs: true, Restore: true})
	}
	if !includes(f, "throughput") {
		return loads
	}

	for _, n := range f.Callers {
		loads = append(loads, measure.Load{Callers: n, Users: f.Users, Duration: f.Duration, Accounts: f.Accounts,
			ReadDuration: f.ReadDuration})
		if f.Other != "" || slices.Contains(f.Systems, "postgres") {
			loads = append(loads, measure.Load{Callers: n, Users: n, Duration: f.Duration, Accounts: true, SignUps: true})
		}
	}
	return loads
}

// versionOf returns the version that Tandem or PostgreSQL prints, or that of a peer's module.
func versionOf(s system.System) (string, error) {
	if program := filepath.Base(s.Binary); program == "tandem" || program == "postgres" {
		out, err := exec.Command(s.Binary, "--version").Output()
		return strings.TrimPrefix(strings.TrimSpace(string(out)), program+" "), err
	}

	info, err := buildinfo.ReadFile(s.Binary)
	if err != nil {
		return "", err
	}
	return info.Main.Version, nil
}

// publish prints the tables, and writes all forms of the report to a directory.
func publish(r measure.Report, dir string) error {
	text := measure.Text(r)
	fmt.Print(text)

	encoded, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}

	base := filepath.Join(dir, "comparison")
	err = errors.Join(
		os.WriteFile(base+".txt", []byte(text), 0o644),
		os.WriteFile(base+".json", append(encoded, '\n'), 0o644))
	if len(r.Throughput)+len(r.Failover) == 0 { // the chart shows only these, and an earlier run's must not stay
		fmt.Printf("\nreports: %s.txt and .json\n", base)
		return errors.Join(err, os.RemoveAll(base+".svg"))
	}

	fmt.Printf("\nreports: %s.txt, .json and .svg\n", base)
	return errors.Join(err, os.WriteFile(base+".svg", []byte(measure.Chart(r)), 0o644))
}
