// Package cli implements the subcommands of tandem and gateway, and the probe behind the gateway's --health.
package cli
