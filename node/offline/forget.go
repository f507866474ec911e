package offline

import (
	"fmt"
	"io"
	"path/filepath"

	"tandem/internal/shell"
	"tandem/node/internal/durable"
	"tandem/node/store"
	"tandem/shard/replica"
)

const forgetHelp = "A dropped copy stays while its shard is not served. One with writes that the cluster has lost " +
	"never expires, and degrades the status. This command deletes a copy for good. It refuses unless " +
	"\"tandem-node export\" has saved all of it, or its node is running and knows that the cluster can do without it."

// Forget holds the arguments of "node forget".
type Forget struct {
	Dir   string `arg:"" help:"A directory named dropped-… in a node's data directory."`
	Force bool   `help:"Delete the copy even if it may have the only version of some users." env:"-"`
}

// Help returns the text that --help shows below the summary.
func (Forget) Help() string { return forgetHelp }

// Run runs the command and writes its report to out.
func (c Forget) Run(out io.Writer) error {
	dropped, err := store.FindAsideCopy(c.Dir)
	if err != nil {
		return err
	}

	if !c.Force && !store.IsSafeToForget(dropped) {
		why := fmt.Sprintf("shard %d is not known to be served from two replicas in sync", dropped.Shard)
		if dropped.Kind == replica.Proof {
			why = fmt.Sprintf("the copy has writes that shard %d has lost", dropped.Shard)
		}
		return fmt.Errorf("nothing was deleted, because %s, and no export has saved the whole copy: run "+
			"`tandem-node export %s FILE` first, or add --force to give up what is not exported", why, shell.Quote(c.Dir))
	}

	rest, err := store.RemoveAsideCopy(dropped)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "deleted", c.Dir)
	if rest != "" {
		fmt.Fprintln(out, "the other files that were in it are now in", rest)
	}

	return durable.SyncDir(filepath.Dir(dropped.Path))
}
