package shard

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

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
