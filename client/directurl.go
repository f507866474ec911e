package client

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"tandem/internal/host"
)

const (
	directScheme = "tandem://"

	// The defaults of the nodes.
	defaultCluster = "tandem"
	defaultShards  = 24
	defaultPort    = "7400"
)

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

	// The default name is the first label of the host name, unless that says nothing about the node.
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
