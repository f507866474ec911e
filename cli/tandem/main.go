// Command tandem is Tandem's command-line tool. It runs a local cluster, or works with any cluster through a gateway.
// The subcommands are in package cli.
package main

import (
	"os"

	"tandem/cli"
)

func main() {
	os.Exit(cli.Run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
