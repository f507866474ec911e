// Package cli implements the subcommands status, import, export and purge, and the probe behind --health.
package cli
