package shard

import (
	"errors"
	"strings"
	"testing"
)

// TestRolesAllowedByCertificate checks the table in SECURITY.md of the roles that each certificate allows.
func TestRolesAllowedByCertificate(t *testing.T) {
	node := Identity{Cluster: "c", Role: RoleNode, Name: "db-1"}
	gateway := Identity{Cluster: "c", Role: RoleGateway, Name: "gw"}
	debug := Identity{Cluster: "c", Role: RoleDebug, Name: "ada"}
	for _, c := range []struct {
		who        Identity
		role, name string
		want       string // substring of the reason; "" if the role is allowed
	}{
		{node, RoleNode, "db-1", ""},
		{node, RoleNode, "db-2", "for node db-1, not db-2"},
		{node, RoleGateway, "db-1", "for the role node"},
		{node, RoleDebug, "", ""},
		{gateway, RoleGateway, "any", ""},
		{gateway, RoleNode, "gw", "for the role gateway"},
		{gateway, RoleDebug, "", "for the role gateway"},
		{debug, RoleDebug, "", ""},
		{debug, RoleGateway, "ada", "for the role debug"},
		{debug, RoleNode, "ada", "for the role debug"},
		{Identity{Cluster: "d", Role: RoleNode, Name: "db-1"}, RoleNode, "db-1", `cluster "d"`},
		{Identity{Cluster: "d", Role: RoleGateway, Name: "gw"}, RoleGateway, "gw", `cluster "d"`},
		{Identity{Cluster: "d", Role: RoleDebug, Name: "ada"}, RoleDebug, "", `cluster "d"`},
		{Identity{}, RoleGateway, "", `cluster ""`},
	} {
		got := Unentitled(c.who, "c", c.role, c.name)
		if c.want == "" && got != "" {
			t.Errorf("%v as %s %s: got %q, want it allowed", c.who, c.role, c.name, got)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%v as %s %s: got %q, want %q", c.who, c.role, c.name, got, c.want)
		}
	}
}

func TestIdentitiesAreRead(t *testing.T) {
	for _, c := range []struct {
		uris []string
		want Identity
	}{
		{[]string{"tandem://c/node/db-0"}, Identity{Cluster: "c", Role: RoleNode, Name: "db-0"}},
		{[]string{"spiffe://x/y", "tandem://c/debug/ada"}, Identity{Cluster: "c", Role: RoleDebug, Name: "ada"}},
		{nil, Identity{}},
		{[]string{"tandem://c/node/a", "tandem://c/gateway/b"}, Identity{}},
		{[]string{"tandem://c/node"}, Identity{}},
		{[]string{"tandem://c/node/"}, Identity{}},
		{[]string{"tandem:///node/a"}, Identity{}},
		{[]string{"tandem://c/node/a/b"}, Identity{}},
		{[]string{"tandem://c/admin/a"}, Identity{}},
	} {
		got, err := ReadIdentity(c.uris)
		if got != c.want {
			t.Errorf("%q: got %v, want %v", c.uris, got, c.want)
		}
		if invalid := (c.want == Identity{}); errors.Is(err, ErrIdentity) != invalid {
			t.Errorf("%q: got the error %v, want ErrIdentity: %t", c.uris, err, invalid)
		}
		if err == nil && got.String() != c.uris[len(c.uris)-1] {
			t.Errorf("%v does not format as the URI that it was read from", got)
		}
	}
}
