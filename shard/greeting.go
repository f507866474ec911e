package shard

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/google/uuid"
)

// Greeting is what a process says about itself in the handshake that opens a connection.
type Greeting struct {
	Least, Most  uint64 // min and max supported protocol version
	Cluster      string
	Role         string // RoleGateway, RoleClient or RoleNode
	Name         string
	Build        string
	Incarnation  [16]byte // permanent id of the sender's cluster; zero until the sender knows it
	Ring         uint64   // RingHash of the node names that the sender is configured with
	Names        []string // node names in ring order; not sent, so set only in this process's own greeting
	Shards       uint64
	Lease, Grace int64    // the sender's lease duration and grace period, in ns; 0 for a gateway
	Member       uint64   // member id of the sender's store; 0 for a gateway, or if not known yet
	Start, Nonce uint64   // start number of the sender's store, and the random number that identifies its process
	Founders     []uint64 // by node: member id of its store when the cluster was bootstrapped; empty before that
	Replaced     []uint64 // member ids of replaced stores; not sent, so set only in this process's own greeting
	Drained      bool     // the sender has left the cluster; not sent, so set only in this process's own greeting

	// Roster is the latest list of nodes that the sender knows. It is empty until an operator first changes the nodes,
	// and from then on replaces Ring and Names.
	Roster Roster

	Recovered uint64 // the epoch of the latest "node recover" that the sender's state comes from, or 0
	LeftOut   bool   // the sender's store has met a later recovery; not sent
}

// The roles in a handshake.
const (
	RoleGateway = "gateway"
	RoleNode    = "node"
	RoleClient  = "client" // an application that reads and writes users without a gateway
)

// StoreReplaced begins every message about a store that is no longer a member. It must not change, because earlier
// releases search for this text.
const StoreReplaced = "another store has taken the place"

// awaitsAdd ends the message about a new node that fits the cluster, but has not been added. The text is all that the
// rejected node and the gateways learn of the cause, so it must not change.
const awaitsAdd = `it is waiting for "tandem nodes add"`

// AwaitsAdd reports whether the text of a rejected handshake only says that a new node has yet to be added. That is a
// step in adding a node, not a fault.
func AwaitsAdd(rejection string) bool { return strings.HasSuffix(rejection, awaitsAdd) }

// Misfit names the mismatch between the two greetings of a handshake. It is empty if they are compatible.
type Misfit string

// The mismatches, in the order in which they are checked.
const (
	OtherVersion     Misfit = "version"
	OtherCluster     Misfit = "cluster"
	OtherIncarnation Misfit = "incarnation"
	OtherRing        Misfit = "ring"
	OtherShards      Misfit = "shards"
	OtherLease       Misfit = "lease"
	OtherName        Misfit = "name"
	OtherStore       Misfit = "store"
	OtherCertificate Misfit = "certificate" // detected during TLS setup, before the greetings are compared
)

// Drift sets the allowance for clock drift: during one lease, two nodes' clocks may diverge by up to the lease's
// duration divided by Drift.
const Drift = 10

// Covers reports whether a promise that is kept for grace ns outlasts a lease of lease ns, even if the two nodes'
// clocks drift apart (rule R3).
func Covers(grace, lease int64) bool {
	return lease >= 0 && grace >= lease && grace-lease >= lease/Drift
}

// RingHash identifies a ring of nodes in a handshake. It is the xxhash64 of their names in ring order, joined by
// commas, which a name cannot contain.
func RingHash(names []string) uint64 { return xxhash.Sum64String(strings.Join(names, ",")) }

// JoiningRing is the Greeting.Ring of a node that was started with --join, and so does not know the founding nodes'
// names.
const JoiningRing = 1

// Predates reports whether a process has the state of the other one's cluster from before a recovery (rule R99).
func Predates(g, other *Greeting) bool {
	sameCluster := g.Incarnation == other.Incarnation && g.Incarnation != [16]byte{}
	return sameCluster && g.Most >= HealingSince && g.Recovered < other.Recovered
}

// Fits checks whether this process may work with a peer, given its own greeting (mine) and the peer's (theirs).
// expected is the configured name of the node that this process dialled, or "" if it accepted the connection. On a
// mismatch, text describes both sides.
//
// Incarnations are compared only if both sides know theirs. Between two nodes, each one's grace period must outlast the
// other's lease (rule R25).
func Fits(mine, theirs Greeting, expected string) (in Misfit, text string) {
	const graceTooShort = "%s has a --grace of %g ms, but needs at least the --lease of %g ms of %s plus 10%% " +
		"for clock drift"
	const leftOut = "the cluster has gone on without the store of %s, which never serves again"

	ms := func(ns int64) float64 { return float64(ns) / 1e6 }
	bothNodes := mine.Role == RoleNode && theirs.Role == RoleNode
	joins := bothNodes && theirs.Ring == JoiningRing
	bothFounded := mine.Incarnation != [16]byte{} && theirs.Incarnation != [16]byte{}

	// Use the newer of the two rosters, because a process that was down may not know the nodes that were added
	// meanwhile. Revisions from before a recovery say nothing.
	roster := mine.Roster
	if theirs.Roster.Revision > roster.Revision && !Predates(&theirs, &mine) {
		roster = theirs.Roster
	}
	resized := roster.Revision > 0
	names := mine.Names
	if resized {
		names = NamesOf(roster.Slots)
	}

	switch {
	case mine.Most < theirs.Least || theirs.Most < mine.Least:
		return OtherVersion, fmt.Sprintf("%s supports protocol versions %d to %d (%s), but the other side supports %d to %d",
			mine.Name, mine.Least, mine.Most, mine.Build, theirs.Least, theirs.Most)

	case mine.Cluster != theirs.Cluster:
		return OtherCluster, fmt.Sprintf("%s belongs to cluster %q, but %s belongs to %q",
			mine.Name, mine.Cluster, theirs.Name, theirs.Cluster)

	case bothFounded && mine.Incarnation != theirs.Incarnation:
		return OtherIncarnation, fmt.Sprintf("%s belongs to cluster %q with incarnation %s, but %s belongs to another cluster of that name, with incarnation %s",
			mine.Name, mine.Cluster, uuid.UUID(mine.Incarnation), theirs.Name, uuid.UUID(theirs.Incarnation))

	case theirs.Role == RoleNode && Predates(&theirs, &mine):
		return OtherStore, fmt.Sprintf(leftOut, theirs.Name)

	// A peer that was rejected with OtherStore would conclude that its own store is out.
	case mine.LeftOut, mine.Role == RoleNode && Predates(&mine, &theirs):
		return OtherName, fmt.Sprintf(leftOut, mine.Name)

	// A later node may have the same name. A peer that still has the old address must fail here, so that it tries the
	// address in the roster.
	case mine.Drained:
		return OtherName, fmt.Sprintf("this process of %s has been drained and has left the cluster; stop it", mine.Name)

	case resized && theirs.Most < ResizesSince:
		return OtherVersion, fmt.Sprintf("the cluster's nodes have changed, which needs protocol version %d, but %s supports %d to %d; upgrade it",
			ResizesSince, theirs.Name, theirs.Least, theirs.Most)

	case !resized && joins && slices.Contains(names, theirs.Name):
		return OtherRing, fmt.Sprintf("%s is one of the cluster's original nodes (%s), which have never changed; "+
			"start it with --nodes instead of --join",
			theirs.Name, strings.Join(names, ","))

	case !resized && !joins && mine.Ring != theirs.Ring:
		return OtherRing, fmt.Sprintf("%s has the nodes %s in this order (hash %x), but %s has other nodes or another order (hash %x)",
			mine.Name, strings.Join(mine.Names, ","), mine.Ring, theirs.Name, theirs.Ring)

	case mine.Shards != theirs.Shards:
		return OtherShards, fmt.Sprintf("%s has %d shards, but %s has %d", mine.Name, mine.Shards, theirs.Name, theirs.Shards)

	case bothNodes && !Covers(mine.Grace, theirs.Lease):
		return OtherLease, fmt.Sprintf(graceTooShort, mine.Name, ms(mine.Grace), ms(theirs.Lease), theirs.Name)

	case bothNodes && !Covers(theirs.Grace, mine.Lease):
		return OtherLease, fmt.Sprintf(graceTooShort, theirs.Name, ms(theirs.Grace), ms(mine.Lease), mine.Name)

	case theirs.Role != RoleNode && theirs.Role != RoleGateway && theirs.Role != RoleClient:
		return OtherName, fmt.Sprintf("expected the role %s, %s or %s, found %q", RoleGateway, RoleClient, RoleNode,
			theirs.Role)

	case expected != "" && (theirs.Name != expected || theirs.Role != RoleNode):
		return OtherName, fmt.Sprintf("expected the node %s at that address, found the %s %s",
			expected, theirs.Role, theirs.Name)

	case bothNodes && theirs.Name == mine.Name:
		return OtherName, fmt.Sprintf("two processes are both named node %s, or the node has dialled itself", mine.Name)

	case bothNodes && slices.Contains(mine.Replaced, theirs.Member):
		return OtherStore, fmt.Sprintf("%s of store %x of %s, which no longer serves: keep its data directory, and do as \"tandem status\" advises",
			StoreReplaced, StoreOf(theirs.Member), theirs.Name)

	// This follows the checks of the settings, so that a misconfigured node does not pass for one that only waits.
	case (resized || joins) && bothNodes && !slices.Contains(names, theirs.Name):
		cause := awaitsAdd
		if theirs.Incarnation != [16]byte{} {
			cause = `it was drained, or "tandem nodes add" has not added it yet`
		}

		return OtherName, fmt.Sprintf("%s is not one of the cluster's nodes (%s): %s", theirs.Name,
			strings.Join(names, ","), cause)

	case bothNodes && !slices.Contains(names, theirs.Name):
		return OtherName, fmt.Sprintf("%s is configured with the nodes %s, and %s is not one of them",
			mine.Name, strings.Join(mine.Names, ","), theirs.Name)
	}

	return "", ""
}

// RoleDebug is the role in the certificate of a person who uses a node's text commands. It never occurs in a handshake.
const RoleDebug = "debug"

// identityScheme begins the URI that identifies the owner of a certificate.
const identityScheme = "tandem://"

// ErrIdentity means that a certificate has no valid identity URI.
var ErrIdentity = errors.New("no identity")

// Identity is the owner of a certificate, given by a URI among its alternative names: tandem://CLUSTER/ROLE/NAME.
type Identity struct {
	Cluster string
	Role    string // RoleNode, RoleGateway, RoleClient or RoleDebug
	Name    string
}

func (i Identity) String() string { return identityScheme + i.Cluster + "/" + i.Role + "/" + i.Name }

// ReadIdentity finds the identity among the URIs of a certificate, ignoring other schemes. It returns ErrIdentity
// unless there is exactly one, and that one is well formed.
func ReadIdentity(uris []string) (Identity, error) {
	isOther := func(uri string) bool { return !strings.HasPrefix(uri, identityScheme) }
	ours := slices.DeleteFunc(slices.Clone(uris), isOther)
	if len(ours) != 1 {
		return Identity{}, fmt.Errorf("%w: expected one URI %sCLUSTER/ROLE/NAME in the certificate, found %q", ErrIdentity,
			identityScheme, ours)
	}

	parts := strings.Split(strings.TrimPrefix(ours[0], identityScheme), "/")
	if len(parts) != 3 || slices.Contains(parts, "") {
		return Identity{}, fmt.Errorf("%w: expected %sCLUSTER/ROLE/NAME, found %q", ErrIdentity, identityScheme, ours[0])
	}

	id := Identity{Cluster: parts[0], Role: parts[1], Name: parts[2]}
	if !slices.Contains([]string{RoleNode, RoleGateway, RoleClient, RoleDebug}, id.Role) {
		return Identity{}, fmt.Errorf("%w: expected the role %s, %s, %s or %s, found %q", ErrIdentity, RoleNode,
			RoleGateway, RoleClient, RoleDebug, ours[0])
	}

	return id, nil
}

// Unentitled returns why the owner of a certificate may not act in a cluster, or "" if it may. role is the role that
// the owner claims in its handshake, or RoleDebug for text commands. name matters only for RoleNode: it is the node
// that the owner claims to be, or the node that was dialled.
//
// A gateway or a client may read and write users. A node may also replicate, but only under its own name. Text commands
// are for people, and for a node's own health check.
func Unentitled(owner Identity, cluster, role, name string) string {
	switch {
	case owner.Cluster != cluster:
		return fmt.Sprintf("certificate %s is for cluster %q, but this is cluster %q", owner, owner.Cluster, cluster)
	case role == RoleDebug && owner.Role == RoleNode:
		return ""
	case owner.Role != role:
		return fmt.Sprintf("certificate %s is for the role %s, not %s", owner, owner.Role, role)
	case role == RoleNode && owner.Name != name:
		return fmt.Sprintf("certificate %s is for node %s, not %s", owner, owner.Name, name)
	}

	return ""
}
