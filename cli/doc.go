// Package cli implements the subcommands of the tandem program.
package cli
