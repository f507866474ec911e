package rest

import (
	"tandem/gateway/auth"
	"tandem/shard"
)

// sessionPath needs a token even if the console is open, because a browser sends none until it is asked for one.
const sessionPath = "/session.json"

// session tells the console what to offer. It grants nothing, since each request is authorized by itself.
type session struct {
	Name          string   `json:"name"`
	Role          string   `json:"role"` // "" if the gateway takes no tokens
	MayRead       bool     `json:"mayRead"`
	MayWrite      bool     `json:"mayWrite"`
	MayUsePrivate bool     `json:"mayUsePrivate"`
	PrivateKeys   []string `json:"privateKeys,omitempty"`
	Unique        []string `json:"unique,omitempty"` // each field is followed by its options
}

// serveSession handles GET /session.json.
func serveSession(service *Service, c *call) response {
	s := session{MayRead: true, MayWrite: true, MayUsePrivate: mayUsePrivate(c.req)}
	if token, found := tokenOf(c.req); found {
		role := auth.RoleOf(token)
		s.Name, s.Role = token.Name, auth.Roles[role]
		s.MayRead = role >= auth.Read
		s.MayWrite = role >= auth.Write
	}

	// Reveal only what the role can learn elsewhere. The monitor role sees the unique fields in /status, but listing the
	// private keys needs the read role.
	set := service.Router.Views.Load()
	if s.MayRead {
		s.PrivateKeys = set.Private.Keys
	}
	for _, constraint := range set.Constraints.List {
		if constraint.State != shard.Dropping {
			s.Unique = append(s.Unique, constraint.Field)
		}
	}

	return jsonResponse(s)
}
