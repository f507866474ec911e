package chaos

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/proc"
	"tandem/shard"
)

// UpgradeCommand is "bench upgrade": it upgrades a cluster under load, one process at a time.
type UpgradeCommand struct {
	load.Flags
	From        string        `help:"Directory of the old binaries node and gateway." type:"path" required:"" placeholder:"BIN"`
	Bin         string        `help:"Directory of the new binaries node and gateway (default: the directory of bench)." type:"path"`
	Rate        float64       `help:"Operations per second." default:"300"`
	Nodes       int           `help:"Number of nodes." default:"3"`
	SyncTimeout time.Duration `name:"sync-timeout" help:"How long to wait after a step for all shards to be in sync." default:"60s"`
	Wipe        bool          `help:"Also rebuild a wiped node of either version from the other version's snapshots." default:"true" negatable:""`
	Grow        bool          `help:"Also add a node to the upgraded cluster, under the same load."`
	Soak        time.Duration `help:"How long the upgraded cluster runs before bench activates the new protocol version. Above 10m, the cluster does so by itself." default:"0s"`
	UnderFlag
}

// versionTimeout is how long a binary may take to print its version.
const versionTimeout = 30 * time.Second

// Help describes the method.
func (UpgradeCommand) Help() string {
	return `While versions are mixed, it kills old and new processes, rolls a node and the gateway back, and rebuilds a
wiped node of each version from the other. Each round is checked as in "bench chaos". Indexes built before,
during and after the upgrade must find the right users before every round, and after the activation of the new
protocol also at the old gateway. The old version must be the last release.

Requests may be late, but may fail only while the single gateway restarts. Only a --soak above ten minutes, on
an idle machine, covers the automatic switch to a new protocol version.`
}

// Run treats the steps of the upgrade as the faults of a chaos run, so that the checks of "bench chaos" apply.
func (c UpgradeCommand) Run(ctx context.Context) error {
	nodes := min(max(c.Nodes, 1), shard.MaxShards)
	chaos := Command{Flags: c.Flags, Rate: c.Rate, Nodes: c.Nodes, SyncTimeout: c.SyncTimeout, UnderFlag: c.UnderFlag}
	chaos.Bin = c.From

	var err error
	chaos.Connections, _, err = rig.Connections(c.Connections, rig.FilesNeeded(nodes))
	err = cmp.Or(checkUpgrade(c), load.CheckFlags(c.Flags),
		rig.CheckNodes(c.Nodes), checkUnder(chaos), err)
	if err != nil {
		return err
	}

	bin := c.Bin
	if bin == "" {
		bin, err = proc.OwnDir()
		if err != nil {
			return fmt.Errorf("%w: --bin is not set, and the directory of bench is unknown: %w", rig.ErrSettings, err)
		}
	}
	from, err := binaryVersion("--from", c.From)
	if err != nil {
		return err
	}
	to, err := binaryVersion("--bin", bin)
	if err != nil {
		return err
	}
	if err = dev.CheckWritableDir("--out", c.Out); err != nil {
		return err
	}

	rounds := fault.UpgradeRounds(dev.NodeNames(nodes), c.Wipe)
	if c.Grow {
		rounds = append(rounds, fault.GrowthRound(nodes))
		nodes++
	}
	rounds = append(rounds, fault.ActivationRounds(dev.NodeNames(nodes))...)
	fmt.Printf("from        %s\nto          %s\n%s\n", from, to, fault.RoundsText(rounds))

	trials := fault.PlanUpgrade(rounds, c.From, bin, c.Seed, c.Soak)
	total, err := runTrials(ctx, chaos, trials, &upgradeChecks{oldBin: c.From, newBin: bin})
	if err != nil {
		return err
	}

	// A mixed-version cluster that rejects every write would still be linearizable, so also fail the run if users could
	// not be created.
	if total.uncreated > 0 && !total.Stopped && len(total.Shortages) == 0 {
		total.Wrong = append(total.Wrong, fmt.Sprintf("%s could not be created within %v",
			workload.UsersText(total.uncreated), c.Settle))
	}

	v := chaosVerdict(total, false, len(trials))
	return publishChaos(total, resizesText(total)+chaosText(total), v, filepath.Join(c.Out, "upgrade.json"))
}

// checkUpgrade validates the settings that are specific to an upgrade.
func checkUpgrade(c UpgradeCommand) error {
	if c.Grow && c.Nodes >= maxNodes {
		return fmt.Errorf("%w: --grow adds a node, but a cluster can grow to at most %d nodes",
			rig.ErrSettings, maxNodes)
	}
	if _, sick := sicknesses[c.Under]; sick {
		return fmt.Errorf("%w: --under %s makes one node sick, which only \"bench chaos\" can", rig.ErrSettings, c.Under)
	}
	if under := conditions[c.Under]; c.Grow && under.Sync.Max+under.Network.Max > 0 {
		return fmt.Errorf("%w: --under %s would not slow the node that --grow adds", rig.ErrSettings, c.Under)
	}

	return cmp.Or(
		checkRate(c.Rate),
		rig.CheckDuration("--sync-timeout", c.SyncTimeout, time.Nanosecond, rig.MaxWait),
		rig.CheckDuration("--soak", c.Soak, 0, rig.MaxWait))
}

// binaryVersion checks that the node and gateway binaries in dir can be run, and returns the node's version. flag is
// the option that supplied dir, for error messages.
func binaryVersion(flag, dir string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), versionTimeout)
	defer cancel()

	version := ""
	for _, program := range []string{fault.GatewayName, "node"} {
		out, err := exec.CommandContext(ctx, proc.Binary(dir, program), "--version").CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("%w: %s: expected a directory with the binaries node and gateway; %s --version: %w",
				rig.ErrSettings, flag, program, err)
		}
		version = strings.TrimSpace(string(out))
	}

	return version, nil
}
