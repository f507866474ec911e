package admin

import (
	"fmt"
	"slices"
	"strings"

	"tandem/internal/host"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/api"
)

// addUnrecorded reports the nodes that have no address in the roster. After all nodes have moved, they withhold the
// stored addresses (rule R103), and a process finds only the nodes that its settings list.
func addUnrecorded(o *api.Overview, slots []shard.Slot, configured []host.Member) {
	var names []string // the nodes that this gateway finds only through its settings
	command := ""      // records the address of the first of them
	for i, n := range o.Nodes {
		if shard.SlotAt(slots, shard.SlotOf(slots, n.Name)).Address != "" {
			continue
		}

		at := slices.IndexFunc(configured, func(m host.Member) bool { return m.Name == n.Name })
		if at < 0 {
			o.Nodes[i].NoAddress = true
			continue
		}

		names = append(names, n.Name)
		if command == "" {
			command = "tandem nodes set-address " + n.Name + " " + shell.Word(configured[at].Address)
		}
	}

	if len(names) > 0 {
		o.Hints = append(o.Hints, fmt.Sprintf("the cluster has recorded no address for %s, as after a move, so a "+
			"process finds only the nodes in its --nodes: run `%s`, and check the status again",
			strings.Join(names, ", "), command))
	}
}
