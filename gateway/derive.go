package main

import (
	"cmp"
	"time"

	"tandem/gateway/auth"
	"tandem/gateway/rest"
	"tandem/internal/proc"
	"tandem/router"
)

// This file derives the configuration of each package from the settings.

// The limits that apply without --deadline, unless the gateway is overloaded.
const (
	patientDeadline = 5 * time.Second

	// maxPatientTry limits how long after its client has left a write may still start at a node.
	maxPatientTry = time.Second
)

// budgetOf returns the time in which requests should complete. It sizes the queues, and is the deadline under overload.
func budgetOf(c config) time.Duration { return cmp.Or(c.Deadline, router.Budget) }

// patienceOf returns how much longer requests may take without an overload.
func patienceOf(c config) time.Duration { return cmp.Or(c.Deadline, patientDeadline) - budgetOf(c) }

// routerConfigOf returns the settings that the router needs.
func routerConfigOf(c config, traced bool) router.Config {
	return router.Config{
		Cluster:     c.Cluster,
		Incarnation: c.Incarnation,
		Listen:      c.Listen,
		Build:       proc.Build(),
		Links:       c.Links,
		Silence:     c.NodeTimeout,
		Deadline:    budgetOf(c) + patienceOf(c),
		Patience:    patienceOf(c),
		Try:         c.AttemptTimeout,
		MaxTry:      min(patienceOf(c), maxPatientTry),
		SlowRequest: c.SlowRequest,
		Traced:      traced,
		Anonymous:   !hasTokens(c),
		Leased:      len(c.Aggregators) > 0,
	}
}

// restConfigOf returns the settings that the REST service needs, apart from TrustedProxies.
func restConfigOf(c config) rest.Config {
	return rest.Config{
		Deadline:          budgetOf(c),
		Patience:          patienceOf(c),
		ListPatience:      cmp.Or(c.Deadline, router.ListDeadline) - budgetOf(c),
		SlowRequest:       c.SlowRequest,
		SlowKB:            c.SlowKB,
		Lists:             c.Lists,
		UnreadMB:          c.BufferedMB,
		Scans:             c.Scans,
		ScanDeadline:      c.ScanDeadline,
		ClientConnections: c.ClientConnections,
		ClientRate:        c.ClientRate,
		ClientBurst:       c.ClientBurst,
		OpenMetrics:       c.OpenMetrics,
		OpenConsole:       c.OpenConsole,
	}
}

// authConfigOf returns the settings that name the sources of tokens.
func authConfigOf(c config) auth.Config {
	return auth.Config{Tokens: c.Tokens, JWTKeys: c.JWTKeys, JWTAudience: c.JWTAudience, JWTIssuer: c.JWTIssuer,
		JWTRoles: c.JWTRoles, JWTRoleMap: c.JWTRoleMap, JWTAudienceClaim: c.JWTAudClaim}
}
