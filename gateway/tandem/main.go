// Command tandem is the command line for people: it runs a local cluster, and works with the users and the state of
// any cluster through a gateway. The subcommands are in cli, and the gateway's binary offers them too.
package main

import (
	"os"

	"tandem/gateway/cli"
)

func main() {
	os.Exit(cli.Run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
