package dev

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/wire/api"
)

// StopHint returns the command that stops the cluster in dir.
func StopHint(dir string) string {
	own, _ := proc.OwnDir() // on failure, the command is shown without a directory
	return shell.Word(proc.Typed(filepath.Join(own, "tandem"))) + " dev --stop --dir " + shell.Word(dir)
}

// welcome returns the text shown once a cluster is running: its addresses, some commands to try, and how to stop it.
// restart is the delay after which a cluster in the foreground restarts a process that has exited, or 0 for never.
func welcome(p Plan, detached bool, restart time.Duration) string {
	own, _ := proc.OwnDir() // on failure, commands are shown without a directory
	tandem := shell.Word(proc.Typed(filepath.Join(own, "tandem")))

	var b strings.Builder
	fmt.Fprintf(&b, "Tandem is running. REST: http://%s/api/user\n", p.HTTP)
	for i, name := range p.Names {
		fmt.Fprintf(&b, "  %-8s %s\n", name, p.Addrs[i])
	}
	if len(p.Aggregators.Addrs) > 0 {
		fmt.Fprintf(&b, "Aggregators, which serve reads by id: %s\n", strings.Join(p.Aggregators.Addrs, ", "))
	}
	if len(p.Metrics) > 0 {
		fmt.Fprintf(&b, "Metrics: http://%s/metrics, and the following ports for the other nodes\n", p.Metrics[0])
	}
	fmt.Fprintf(&b, "Data, logs and pid files: %s\n\n", p.Dir)

	gateway := shell.Word("http://" + p.HTTP) // zsh takes the brackets of an IPv6 address for a pattern
	fmt.Fprintf(&b, "Try:\n")
	fmt.Fprintf(&b, "  curl -i %s/api/user/ -H 'Content-Type: application/json' \\\n", gateway)
	fmt.Fprintf(&b, "    -d '{\"id\":\"13AE742\",\"name\":\"Ada Lovelace\",\"email\":\"ada@example.org\",\"group\":1}'\n")
	fmt.Fprintf(&b, "  curl -i %s/api/user/13AE742\n", gateway)
	fmt.Fprintf(&b, "  export TANDEM_GATEWAY=%s\n", gateway)
	fmt.Fprintf(&b, "  %s user list\n", tandem)
	fmt.Fprintf(&b, "  %s status\n", tandem)
	fmt.Fprintf(&b, "  printf 'STATUS\\n' | nc -N 127.0.0.1 %d\n\n", p.Port)

	switch {
	case detached:
		fmt.Fprintf(&b, "The cluster keeps running in the background. To stop it: %s\n", StopHint(p.Dir))
	case restart > 0:
		fmt.Fprintf(&b, "A killed node is restarted after %v. Ctrl-C stops all processes.\n", restart)
	default:
		fmt.Fprintf(&b, "Ctrl-C stops all processes.\n")
	}
	return b.String()
}

// enabledIndexes names the indexes of a plan's cluster: a list as for --indexes, "none", or "unknown" if the gateway
// does not list them.
func enabledIndexes(p Plan) string {
	gateway, err := httpapi.New(httpapi.Flags{Gateway: "http://" + p.HTTP}, queryTimeout)
	if err != nil {
		return "unknown"
	}
	list, err := httpapi.Indexes(gateway)
	if err != nil {
		return "unknown"
	}

	return cmp.Or(strings.Join(api.IndexList(list), ","), "none")
}

// ignoredIndexesNote returns a note for a user whose --indexes was ignored because the cluster exists already. The note
// lists the commands that create and drop indexes to match the flag. enabled is the result of enabledIndexes. The note
// is "" if the indexes already match, or are unknown.
func ignoredIndexesNote(flag, enabled string) string {
	want, _ := index.ParseList(flag) // Settle has checked it
	have, err := index.ParseList(enabled)
	if err != nil && enabled != "none" {
		return ""
	}

	// Drops come first, because the numbers of indexes and of constraints are limited.
	commands := ""
	for _, name := range index.Names(have) {
		if !slices.Contains(index.Names(want), name) {
			commands += "  tandem index drop " + shell.Word(name) + "\n"
		}
	}
	for _, name := range index.Names(want) {
		if !slices.Contains(index.Names(have), name) {
			commands += "  tandem index create " + shell.Word(name) + "\n"
		}
	}

	for _, field := range have.Unique {
		if !hasField(want.Unique, field) {
			commands += "  tandem index drop " + shell.Word(field) + " --unique\n"
		}
	}
	for _, field := range want.Unique {
		switch {
		case slices.Contains(have.Unique, field):
		case hasField(have.Unique, field):
			commands += "  tandem index create " + shell.Word(field) + " --unique --force\n"
		default:
			commands += "  tandem index create " + shell.Word(field) + " --unique\n"
		}
	}
	if commands == "" {
		return ""
	}

	return fmt.Sprintf("note: --indexes applies only to a new cluster. This one keeps its indexes (%s); to change "+
		"them, run:\n%s", enabled, commands)
}

// hasField reports whether one of the named constraints is on the same field as another.
func hasField(names []string, other string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return shard.FieldOf(name) == shard.FieldOf(other) })
}
