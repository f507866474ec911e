package status

import (
	"fmt"

	"tandem/gateway/api"
)

// minEventShare is the fraction of a disk below which retained events are not blamed for filling it.
const minEventShare = 0.05

// eventFindings warns of a node whose retained events take more than half of the space that they can have, unless
// their size limit stops them in time. Events are never deleted to make room, so only the operator can help.
func eventFindings(n api.NodeOverview) []api.Finding {
	e := n.Events
	if e.Room == nil || float64(e.Bytes) <= minEventShare*float64(n.Disk.Size) {
		return nil
	}

	room := uint64(max(*e.Room, 0))
	limitFits := e.MaxBytes > 0 && e.MaxBytes <= e.Bytes+room
	if e.Bytes <= room || limitFits {
		return nil
	}

	what := fmt.Sprintf("retained events take %d MiB on %s, whose disk has room for only %d MiB more", e.Bytes>>20,
		n.Name, room>>20)
	action := fmt.Sprintf("enlarge the disk, or restart the nodes with a shorter --event-retention or with "+
		"--event-retention-mb below %d: writes stop when events fill the disk", (e.Bytes+room)>>20)

	return []api.Finding{degraded(what, action)}
}
