package config

import (
	"fmt"
	"slices"

	"tandem/internal/proc"
	"tandem/shard"
)

// Joins reports whether --join applies to the node. It does not if both --nodes and --join list the node itself. Such a
// node is one of those through which others join, and merely shares its settings with them, as in a StatefulSet.
func Joins(c Config) bool {
	isSelf := func(m proc.Member) bool { return m.Name == c.Name }
	nodes, _ := proc.ParseMembers("--nodes", c.Nodes) // an invalid list has no members
	seeds, _ := proc.ParseMembers("--join", c.Join)
	inBoth := slices.ContainsFunc(nodes, isSelf) && slices.ContainsFunc(seeds, isSelf)

	return c.Join != "" && !inBoth
}

// parseMembers returns the nodes in --nodes or, if the node joins, those in --join followed by the node itself.
func parseMembers(c Config, joins bool) ([]proc.Member, error) {
	if !joins {
		return proc.ParseMembers("--nodes", c.Nodes)
	}

	seeds, err := proc.ParseMembers("--join", c.Join)
	if err != nil {
		return nil, err
	}
	if err = proc.CheckName("--name", c.Name); err != nil {
		return nil, err
	}

	return withJoiner(seeds, c.Name)
}

// withJoiner returns the nodes in --join, followed by this node, which gets no address.
func withJoiner(seeds []proc.Member, name string) ([]proc.Member, error) {
	seeds = slices.DeleteFunc(seeds, func(m proc.Member) bool { return m.Name == name })
	if len(seeds) == 0 || len(seeds) >= shard.MaxNodes {
		return nil, fmt.Errorf("%w: --join: expected 1 to %d nodes other than %s itself, found %d", proc.ErrSettings,
			shard.MaxNodes-1, name, len(seeds))
	}

	return append(seeds, proc.Member{Name: name}), nil
}

// LayoutOf returns the numbers of nodes and shards that the settings describe. A node with --join does not know the
// number of nodes yet, so it assumes the minimum.
func LayoutOf(c Config, members []proc.Member) shard.Layout {
	if slices.Contains(members, proc.Member{Name: c.Name}) { // only a joining node is listed without an address
		return shard.Layout{Nodes: shard.MinNodes, Shards: c.Shards}
	}

	return shard.Layout{Nodes: len(members), Shards: c.Shards}
}
