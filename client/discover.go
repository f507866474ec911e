package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"tandem/internal/host"
	"tandem/router"
	"tandem/wire/textapi"
)

const (
	// The time for one node to describe its cluster. It begins short, because a node that hangs delays every round, and
	// doubles for nodes that are slow or far away.
	minAskTimeout = 500 * time.Millisecond
	maxAskTimeout = 2 * time.Second

	askPause       = 100 * time.Millisecond // between two rounds of asking
	maxDescription = 1 << 20                // bytes of a node's responses
	viewsPoll      = 2 * time.Millisecond   // how often awaitViews looks at the router
)

// errMisfit marks a URL that does not fit the cluster at its addresses.
var errMisfit = errors.New("the URL does not fit the cluster")

// setupError returns the Error for a failure to connect.
func setupError(ctx context.Context, err error) error {
	if errors.Is(err, errMisfit) {
		return Error{Class: ErrInvalid, Detail: err.Error()}
	}

	return Error{Class: cmp.Or(ctx.Err(), ErrUnavailable), Detail: err.Error()}
}

// description is a node's responses to the text commands STATUS and NODES.
type description struct {
	status textapi.Status
	nodes  textapi.Nodes
	err    error
}

// discover asks the nodes of a URL about their cluster, until one responds or ctx ends.
func discover(ctx context.Context, given cluster) (cluster, error) {
	for timeout := minAskTimeout; ; timeout = min(2*timeout, maxAskTimeout) {
		descriptions := make([]description, len(given.members))
		var asking sync.WaitGroup
		for i, seed := range given.members {
			asking.Go(func() { descriptions[i] = describe(ctx, seed.Address, timeout) })
		}
		asking.Wait()

		found, err := clusterOf(given, descriptions)
		if err == nil || errors.Is(err, errMisfit) {
			return found, err
		}

		if !host.Sleep(ctx, askPause) {
			return cluster{}, err
		}
	}
}

// describe asks one node about itself and its cluster.
func describe(ctx context.Context, address string, timeout time.Duration) (d description) {
	// The connection has its own deadline, so that the error tells what the node did, not that ctx has ended.
	dialer := net.Dialer{Timeout: timeout, Control: host.SmallSegments}
	conn, err := dialer.DialContext(context.WithoutCancel(ctx), "tcp", address)
	if err != nil {
		return description{err: err}
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(timeout)) // if this fails, so does the write
	_, err = io.WriteString(conn, "STATUS\nNODES\n")
	in := json.NewDecoder(io.LimitReader(conn, maxDescription))
	err = cmp.Or(err, in.Decode(&d.status), in.Decode(&d.nodes))

	switch {
	case err != nil:
		d.err = fmt.Errorf("%s did not describe its cluster; is it a gateway, which needs http://, or a node that "+
			"needs Options.CertDir? (%w)",
			address, err)
	case len(d.nodes.Nodes) == 0:
		d.err = fmt.Errorf("%s has not joined a cluster yet", address)
	}

	return d
}

// clusterOf combines the descriptions from the nodes of a URL. It takes the latest list of nodes, but keeps the
// addresses in the URL, because those that the nodes use among themselves may not be reachable from here.
func clusterOf(given cluster, descriptions []description) (cluster, error) {
	var latest *description
	var failures []string
	addresses := map[string]string{} // those of the URL, by node name
	for i := range descriptions {
		d := &descriptions[i]
		if d.err != nil {
			failures = append(failures, d.err.Error())
			continue
		}

		// What the URL leaves open, the first description decides. All others must agree.
		given.name = cmp.Or(given.name, d.status.Cluster)
		given.shards = cmp.Or(given.shards, d.status.Shards)
		if d.status.Cluster != given.name || d.status.Shards != given.shards {
			return cluster{}, fmt.Errorf("%w: expected %q with %d shards, but %s belongs to %q with %d", errMisfit,
				given.name, given.shards, given.members[i].Address, d.status.Cluster, d.status.Shards)
		}

		addresses[d.status.Node] = given.members[i].Address
		if latest == nil || d.nodes.Index > latest.nodes.Index {
			latest = d
		}
	}
	if latest == nil {
		return cluster{}, errors.New(strings.Join(failures, "; "))
	}

	found := cluster{name: given.name, shards: given.shards}
	for _, node := range latest.nodes.Nodes {
		address := cmp.Or(addresses[node.Name], node.Address)
		found.members = append(found.members, host.Member{Name: node.Name, Address: address})
	}

	return found, nil
}

// awaitViews waits until a router knows the leader of every shard. It fails when ctx ends, or as soon as all nodes have
// rejected the handshake.
func awaitViews(ctx context.Context, r *router.Router) error {
	for !r.Views.Load().Heard {
		set := r.Views.Load()
		var reasons []string
		allRejected := true
		for i, state := range router.NodeStates(r, set) {
			if set.Nodes[i].Links != nil {
				reasons = append(reasons, state.Reason)
				allRejected = allRejected && state.Mismatch != ""
			}
		}

		switch {
		case allRejected:
			return fmt.Errorf("%w: %s", errMisfit, reasons[0])
		case ctx.Err() != nil:
			return errors.New(strings.Join(slices.Compact(reasons), "; "))
		}
		time.Sleep(viewsPoll)
	}

	return nil
}
