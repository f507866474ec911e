package admin

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// ErrNotNew is why a gateway that knows a cluster does not found another: it would refuse to serve that one.
var ErrNotNew = errors.New("this gateway belongs to a cluster, but the nodes are empty: mount their volumes and " +
	"restart them; if the data is lost for good, restart the gateways, without any --incarnation, repeat the " +
	"command, and restore a backup")

// Init has the first node found a cluster, unless some node has one (rule R14). After any error but ErrNotNew, a later
// attempt may succeed.
func Init(cluster Cluster) (api.Init, error) {
	type response struct {
		textapi.Status
		err error
	}
	ask := func(slot shard.Slot) (r response) {
		_, r.err = exchange(cluster, peer.RouteTo(cluster.Router.Book, slot), surveyTimeout, []string{"STATUS"}, &r.Status)
		return r
	}

	set := cluster.Router.Views.Load()
	slots := usedSlots(set.Topology.Slots)
	responses := askEach(slots, ask)
	exists := func(r response) bool { return r.Incarnation != "" && r.Cluster == cluster.Router.Config.Cluster }
	if slices.ContainsFunc(responses, exists) {
		return api.Init{}, nil
	}

	var missing []string
	for i, r := range responses {
		if r.err != nil {
			missing = append(missing, slots[i].Name+": "+r.err.Error())
		} else if wrong := shard.WrongOccupant(occupant(r.Status), expectedOccupant(cluster, slots[i].Name)); wrong != "" {
			missing = append(missing, slots[i].Name+": "+wrong)
		}
	}
	switch {
	case len(missing) > 0:
		return api.Init{}, errors.New("a new cluster needs all its nodes; " + strings.Join(missing, "; "))
	case set.Cluster != [16]byte{}:
		return api.Init{}, ErrNotNew
	}

	_, err := exchange(cluster, peer.RouteTo(cluster.Router.Book, slots[0]), changeTimeout, []string{"INIT"}, new(any))
	if err != nil {
		for _, rejection := range slices.Sorted(maps.Values(responses[0].Refused)) { // these may be the cause
			err = fmt.Errorf("%w; %s", err, rejection)
		}
		return api.Init{}, fmt.Errorf("%s: %w", slots[0].Name, err)
	}

	return api.Init{Founded: true}, nil
}
