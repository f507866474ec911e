package load

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"tandem/bench/limits"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// CheckFlags tells what is wrong with the settings of a load.
func CheckFlags(f Flags) error {
	const tick = time.Nanosecond
	err := cmp.Or(
		limits.CheckRange("--records", float64(f.Records), 1, limits.MaxUsers),
		limits.CheckRange("--size", float64(f.Size), 0, limits.MaxNameSize),
		limits.CheckDuration("--timeout", f.Timeout, tick, limits.MaxWait),
		limits.CheckDuration("--budget", f.Budget, tick, limits.MaxWait),
		limits.CheckDuration("--most-stall", f.MaxStall, 0, limits.MaxWait),
		limits.CheckDuration("--most-sync", f.MaxSync, tick, limits.MaxWait),
		limits.CheckDuration("--settle", f.Settle, 0, limits.MaxWait),
		limits.CheckDuration("--check-timeout", f.CheckTimeout, tick, limits.MaxWait))
	if err == nil && f.Budget > f.Timeout {
		err = fmt.Errorf("%w: --budget %v: expected at most --timeout, which is %v: "+
			"an answer that is given up keeps no budget", limits.ErrSettings, f.Budget, f.Timeout)
	}
	return err
}

// Flags are the settings of a load, of run and chaos alike.
type Flags struct {
	Records      uint64        `help:"Users that are created before the mix begins." default:"10000"`
	Keys         string        `help:"How users are chosen: uniform, zipfian or latest (default: as the mix has it)." enum:",uniform,zipfian,latest" default:""`
	Size         int           `help:"Least length of a user's name in bytes." default:"0"`
	Seed         uint64        `help:"Same seed, same operations." default:"1"`
	UsersSeed    uint64        `name:"users-seed" help:"Same seed, same users; 0 is a new one each time, so that no two runs share users." default:"0"`
	Connections  int           `help:"Requests, and connections, that may be under way at once; 0: 4096, or what the limit of open files allows." default:"0"`
	KeepAlive    bool          `name:"keep-alive" help:"Use connections again." default:"true" negatable:""`
	Timeout      time.Duration `help:"After which an answer is given up." default:"1s"`
	Budget       time.Duration `help:"Within which every request is to be answered." default:"250ms"`
	MaxStall     time.Duration `name:"most-stall" help:"The longest stall of the generator itself with which a run is still judged." default:"100ms"`
	Probe        string        `help:"A folder on the disk of the nodes: late requests do not count that were under way while the disk itself stood still." type:"existingdir"`
	MaxSync      time.Duration `name:"most-sync" help:"A small synced write to the probed disk that takes longer is a stall of it." default:"100ms"`
	Settle       time.Duration `help:"How long the cluster may take until every user of the load is created, and in the end until every user can be read back." default:"30s"`
	CheckTimeout time.Duration `name:"check-timeout" help:"For the check of one user's history; what takes longer is not decided." default:"20s"`
	Out          string        `help:"Folder for the results." default:"results" type:"path"`
	Quiet        bool          `help:"No progress."`
}

// NewWorkload makes the workload of some settings.
func NewWorkload(f Flags, mixName string) workload.Workload {
	w := workload.Workload{Seed: f.Seed, Users: f.UsersSeed, Records: max(1, f.Records),
		Mix: workload.Mixes[mixName], Keys: f.Keys,
		Size: f.Size}
	if w.Users == 0 {
		w.Users = rand.Uint64()>>32 + 1
	}
	return workload.Prepare(w)
}

// NewJob makes the job of some settings.
func NewJob(f Flags, w workload.Workload, target target.Service, rate float64, length time.Duration) Job {
	width := 100 * time.Millisecond
	for length/width > 400 {
		width *= 2
	}
	return Job{Target: target, Workload: w, Rate: rate, Duration: length, Timeout: f.Timeout, Budget: f.Budget,
		Width: width, Settle: f.Settle,
		Probe: f.Probe, MaxSync: f.MaxSync,
		Connections: max(1, f.Connections), KeepAlive: f.KeepAlive, Load: true, Mixed: true, Check: true, Clock: RealClock}
}
