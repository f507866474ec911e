package offline

import (
	"fmt"
	"io"

	"tandem/node/store"
)

const forgetHelp = "A dropped copy stays while its shard is not served. One with writes that the cluster has lost " +
	"never expires, and degrades the status. This command deletes a copy for good, so " +
	"run \"tandem-node export\" first. The node may be running."

// Forget holds the argument of "node forget".
type Forget struct {
	Dir string `arg:"" help:"A directory named dropped-… in a node's data directory."`
}

// Help returns the text that --help shows below the summary.
func (Forget) Help() string { return forgetHelp }

// Run runs the command and writes its report to out.
func (c Forget) Run(out io.Writer) error {
	if err := store.RemoveAsideCopy(c.Dir); err != nil {
		return err
	}
	fmt.Fprintln(out, "deleted", c.Dir)

	return nil
}
