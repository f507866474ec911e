package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli/dev"
	"tandem/cli/internal/command"
)

// devFlags are the flags of "tandem dev". They are not read from the usual TANDEM_* environment variables, because
// variables such as TANDEM_NODES are meant for the servers.
type devFlags struct {
	Dir    string `help:"Directory for data and logs. The default is tandem/dev in XDG_DATA_HOME, or in ~/.local/share." env:"TANDEM_DEV_DIR" placeholder:"DIR"`
	HTTP   string `name:"http" help:"Address on which the gateway serves REST." default:"127.0.0.1:8080" env:"-"`
	Nodes  int    `help:"Number of nodes, at least 3. Give the same number at every start." default:"3" env:"-"`
	Port   int    `help:"First of the nodes' consecutive ports." default:"7400" env:"-"`
	Detach bool   `help:"Exit once the cluster is ready, and leave it running." xor:"mode" env:"-"`
	Stop   bool   `help:"Stop the cluster that runs in the directory." xor:"mode" env:"-"`

	EventRetention string `name:"event-retention" help:"How long the nodes keep every write for the change feed, such as 24h, or \"forever\". 0 deletes the stored events. It is remembered, and is forever with aggregators." placeholder:"DURATION" env:"-"`
	dev.Flags
	command.SummaryFlags
}

// devSummary says where a cluster that has started can be found.
type devSummary struct {
	Gateway string   `json:"gateway"`
	Nodes   []string `json:"nodes"` // their addresses
	Dir     string   `json:"dir"`
}

// retentionVariable is the environment variable that passes --event-retention to the nodes.
const retentionVariable = "TANDEM_EVENT_RETENTION"

// Validate is called by kong. It checks --event-retention as a node would, so that a bad value is reported before any
// process starts.
func (flags devFlags) Validate() error {
	d, err := time.ParseDuration(cmp.Or(flags.EventRetention, "0"))
	if flags.EventRetention != "forever" && (err != nil || d != 0 && d < time.Second) {
		return fmt.Errorf("--event-retention: expected 0, forever, or a duration of at least 1s, such as 168h for a "+
			"week; found %q", flags.EventRetention)
	}

	return nil
}

// Help returns the details that kong prints for the command.
func (devFlags) Help() string {
	return "Runs nodes and a gateway until Ctrl-C, and restarts any that exit. With --detach they run until --stop, " +
		"and none is restarted. The data is kept for the next start; delete the directory to start empty. By default " +
		"a new cluster has the email index. The processes take further settings from the environment, such as " +
		"TANDEM_TOKENS and TANDEM_CORS_ORIGINS."
}

// Run runs "tandem dev".
func (flags devFlags) Run(std command.Streams) error {
	if runtime.GOOS != "linux" {
		return command.Exit(command.Failed, errors.New("dev needs Linux, as the nodes do; start a local cluster with "+
			"\"docker compose up --build\" in a checkout instead"))
	}

	ctx := dev.UntilStopped(command.Failed)

	dir, err := devDir(flags.Dir)
	if err != nil {
		return err
	}
	if flags.EventRetention != "" {
		_ = os.Setenv(retentionVariable, flags.EventRetention) // fails only for a NUL, which Validate rejects
	}

	if flags.Stop {
		err = dev.Stop(dir, dev.StopGrace)
	} else {
		ready := func(p dev.Plan) {
			command.PrintSummary(std.Out, flags.SummaryFlags,
				devSummary{Gateway: "http://" + p.HTTP, Nodes: p.Addrs, Dir: p.Dir})
		}
		err = dev.Run(ctx, dev.Settings{Flags: flags.Flags, Dir: dir, HTTP: flags.HTTP, Nodes: flags.Nodes,
			Port: flags.Port, Detach: flags.Detach, Text: command.TextOutput(std, flags.SummaryFlags), Ready: ready})
	}
	if err != nil {
		dev.Warn("%v\n", err) // unlike the printing of a command.ExitError, this cannot block
		return command.Exit(command.Failed, nil)
	}

	return nil
}

// devDir returns the chosen directory, or else one in the user's data directory (XDG Base Directory Specification).
func devDir(chosen string) (string, error) {
	if chosen != "" {
		return kong.ExpandPath(chosen), nil
	}
	if data := os.Getenv("XDG_DATA_HOME"); filepath.IsAbs(data) {
		return filepath.Join(data, "tandem", "dev"), nil
	}

	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("choose a directory with --dir: %w", err)
	}

	return filepath.Join(home, ".local", "share", "tandem", "dev"), nil
}
