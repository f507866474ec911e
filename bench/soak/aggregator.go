package soak

import (
	"fmt"
	"path/filepath"

	"tandem/bench/cluster"
	"tandem/client/httpapi"
)

// aggregate runs an aggregator of all shards, and kills it after the faults. Restarted from its snapshot, it must come
// to have the cluster's users. The gateway does not read from it, because stale reads are not linearizable.
func aggregate(s scene) (finalCheck, error) {
	addrs, err := cluster.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	args := []string{"aggregator", "--partition", "0/1", "--listen", addrs[0],
		"--data", filepath.Join(s.site.Plan.Dir, "aggregator")}
	if err = runWhileBusy(s, args...); err != nil {
		return nil, err
	}

	return func(all users) error {
		pending, err := listMetas(s, s.gateway)
		if err != nil {
			return err
		}
		p, err := launch(s, s.site.Plan, args...)
		if err != nil {
			return err
		}
		defer kill(p)

		aggregator, _ := httpapi.New(httpapi.Flags{Gateway: "http://" + addrs[0]}, requestTimeout) // the URL is valid
		return await(s, "catch up", func() error {
			for id, meta := range pending {
				got, err := httpapi.GetUser(httpapi.WithMeta(aggregator), id)
				if err != nil {
					return err
				}
				if u := workloadUser(got.User); u != all[id] || got.Meta != meta {
					return fmt.Errorf("got %+v %+v, but the cluster has %+v %+v", u, got.Meta, all[id], meta)
				}
				delete(pending, id)
				s.did[didAggregate]++
			}
			return nil
		})
	}, nil
}
