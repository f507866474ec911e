package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tandem/gateway/router"
	"tandem/internal/host"
	"tandem/wire/textapi"
)

const (
	directScheme = "tandem://"

	// The defaults of the nodes.
	defaultCluster = "tandem"
	defaultShards  = 24
	defaultPort    = "7400"

	// The time for one node to describe its cluster. It begins short, because a node that hangs delays every round, and
	// doubles for nodes that are slow or far away.
	minAskTimeout = 500 * time.Millisecond
	maxAskTimeout = 2 * time.Second

	askPause       = 100 * time.Millisecond
	maxDescription = 1 << 20 // bytes
	viewsPoll      = 2 * time.Millisecond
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

// cluster is what a router must know about a cluster in order to connect. Unknown values are zero.
type cluster struct {
	name    string
	shards  int
	members []host.Member
}

// parseCluster parses what follows the scheme of a direct URL: [name=]host[:port],…?cluster=name&shards=n.
func parseCluster(text string) (c cluster, err error) {
	nodes, query, _ := strings.Cut(text, "?")
	values, err := url.ParseQuery(query)
	if err != nil {
		return c, invalid("the URL's parameters: %v", err)
	}
	for name := range values {
		if name != "cluster" && name != "shards" {
			return c, invalid("expected only the parameters cluster and shards in the URL, found %q", name)
		}
	}

	c.name = values.Get("cluster")
	c.shards, err = strconv.Atoi(cmp.Or(values.Get("shards"), "0"))
	if err != nil || c.shards < 0 {
		return c, invalid("expected a number of shards in the URL, found %q", values.Get("shards"))
	}

	for i, node := range strings.Split(strings.TrimSuffix(nodes, "/"), ",") {
		member, ok := parseMember(strings.TrimPrefix(strings.TrimSpace(node), directScheme), i)
		if !ok {
			return c, invalid("expected %shost:port,host:port,… with optional name= before each, found %.80q",
				directScheme, node)
		}
		c.members = append(c.members, member)
	}

	return c, nil
}

// parseMember parses the node at position i of a URL.
func parseMember(text string, i int) (_ host.Member, ok bool) {
	name, address, isNamed := strings.Cut(text, "=")
	if !isNamed {
		name, address = "", text
	}

	u, err := url.Parse("//" + address)
	if err != nil || u.Host != address || u.Hostname() == "" {
		return host.Member{}, false
	}
	port := cmp.Or(u.Port(), defaultPort)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return host.Member{}, false
	}

	label, _, _ := strings.Cut(u.Hostname(), ".")
	if _, err := netip.ParseAddr(u.Hostname()); err == nil || label == "localhost" {
		label = "db-" + strconv.Itoa(i)
	}

	return host.Member{Name: cmp.Or(name, label), Address: net.JoinHostPort(u.Hostname(), port)}, true
}

// checkNames rejects a cluster that has a node's name twice. That can happen only if the names are from the URL.
func checkNames(c cluster) error {
	for i, member := range c.members {
		if slices.ContainsFunc(c.members[:i], func(m host.Member) bool { return m.Name == member.Name }) {
			return fmt.Errorf("%w: it gives two nodes the name %q; write name=host:port", errMisfit, member.Name)
		}
	}

	return nil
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
	dialer := net.Dialer{Timeout: timeout}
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
		d.err = fmt.Errorf("%s has not joined a cluster yet, or runs a release that is too old", address)
	}

	return d
}

// clusterOf combines the descriptions from the nodes of a URL. It takes the latest list of nodes, but keeps the
// addresses in the URL, because those that the nodes use among themselves may not be reachable from here.
func clusterOf(given cluster, descriptions []description) (cluster, error) {
	var latest *description
	var failures []string
	addresses := map[string]string{}
	for i := range descriptions {
		d := &descriptions[i]
		if d.err != nil {
			failures = append(failures, d.err.Error())
			continue
		}

		given.name, given.shards = cmp.Or(given.name, d.status.Cluster), cmp.Or(given.shards, d.status.Shards)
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
		rejected := true
		for i, state := range router.NodeStates(r, set) {
			if set.Nodes[i].Links != nil {
				reasons = append(reasons, state.Reason)
				rejected = rejected && state.Mismatch != ""
			}
		}

		switch {
		case rejected:
			return fmt.Errorf("%w: %s", errMisfit, reasons[0])
		case ctx.Err() != nil:
			return errors.New(strings.Join(slices.Compact(reasons), "; "))
		}
		time.Sleep(viewsPoll)
	}

	return nil
}
