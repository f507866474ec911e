package main

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/auth"
	"tandem/gateway/forward"
	"tandem/gateway/rest"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/certs"
)

// Limits of the settings.
const (
	maxLinks      = 64
	maxLists      = 1 << 16 // also for --scans
	minBufferedMB = 24      // 3/4 of --buffered-mb is for long lists, and must fit a page of the largest users
	maxBufferedMB = 1 << 20
	maxSlowKB     = 1 << 20
	maxRate       = 1_000_000

	minTime     = time.Millisecond
	maxDeadline = time.Duration(shard.WriteLife) // retries must end before the nodes forget the request id
)

// check validates the settings and returns the ring and the shard layout. Errors wrap proc.ErrSettings.
func check(c config) ([]proc.Member, shard.Layout, error) {
	members, err := proc.ParseMembers("--nodes", c.Nodes)
	if err != nil {
		return nil, shard.Layout{}, err
	}

	layout := shard.Layout{Nodes: len(members), Shards: c.Shards}
	if err = shard.CheckLayout(layout); err != nil {
		return nil, layout, fmt.Errorf("%w: %w", proc.ErrSettings, err)
	}

	err = cmp.Or(
		proc.CheckName("--cluster", c.Cluster),
		proc.CheckListen("--listen", c.Listen),
		certs.Check(c.Settings),
		proc.CheckExposure(c.Listen, hasTokens(c) || certs.MayListenOpenly(c.Settings),
			"--tokens (TANDEM_TOKENS) or --jwt-jwks"),
		auth.CheckKeySource(c.JWTKeys, c.Insecure),
		auth.CheckRoleMap(c.JWTRoleMap),
		proc.Within("--links", c.Links, 1, maxLinks),
		proc.Within("--max-connections", c.MaxConnections, 1, proc.MaxConnections),
		proc.Within("--max-requests", c.MaxRequests, 0, proc.MaxConnections),
		proc.Within("--client-connections", c.ClientConnections, 0, proc.MaxConnections),
		proc.Within("--client-rate", c.ClientRate, 0, maxRate),
		proc.Within("--client-burst", c.ClientBurst, 0, maxRate),
		proc.Within("--lists", c.Lists, 1, maxLists),
		proc.Within("--scans", c.Scans, 1, maxLists),
		proc.Within("--scan-deadline", c.ScanDeadline, minTime, time.Hour),
		proc.Within("--buffered-mb", c.BufferedMB, minBufferedMB, maxBufferedMB),
		proc.Within("--slow-kb", c.SlowKB, 1, maxSlowKB),
		proc.Within("--deadline", budgetOf(c), minTime, maxDeadline),
		proc.Within("--attempt-timeout (at most --deadline)", c.AttemptTimeout, minTime, budgetOf(c)+patienceOf(c)),
		proc.Within("--slow-request", c.SlowRequest, 0, time.Hour),
		proc.Within("--drain", c.Drain, 0, time.Hour),
		proc.Within("--node-timeout", c.NodeTimeout, minTime, maxDeadline))
	if err != nil {
		return nil, layout, err
	}

	for _, origin := range c.CorsOrigins {
		if origin != "*" && !isOrigin(origin) {
			return nil, layout, fmt.Errorf("%w: --cors-origins: expected * or origins like https://host:port, found %q",
				proc.ErrSettings, origin)
		}
	}

	if _, err := api.AllowedHosts(c.AllowedHosts, ownHosts(c)...); err != nil {
		return nil, layout, fmt.Errorf("%w: %w", proc.ErrSettings, err)
	}

	if _, err := rest.ParseProxies(c.TrustedProxies); err != nil {
		return nil, layout, fmt.Errorf("%w: --trusted-proxies: %w", proc.ErrSettings, err)
	}

	if err := forward.CheckAddresses(c.Aggregators); err != nil {
		return nil, layout, fmt.Errorf("%w: --aggregators: %w", proc.ErrSettings, err)
	}

	if (c.HTTPSCert == "") != (c.HTTPSKey == "") {
		return nil, layout, fmt.Errorf("%w: expected --https-cert and --https-key together, found %q and %q",
			proc.ErrSettings, c.HTTPSCert, c.HTTPSKey)
	}
	if (c.JWTKeys == "") != (c.JWTAudience == "") || (c.JWTKeys == "") != (c.JWTIssuer == "") {
		return nil, layout, fmt.Errorf("%w: expected --jwt-jwks, --jwt-audience and --jwt-issuer together",
			proc.ErrSettings)
	}

	if _, err := uuid.Parse(c.Incarnation); err != nil && c.Incarnation != "" {
		return nil, layout, fmt.Errorf("%w: --incarnation: expected a UUID from a node's STATUS, found %q: %w",
			proc.ErrSettings, c.Incarnation, err)
	}

	return members, layout, nil
}

// isOrigin reports whether a text is a URL with only a scheme and a host, such as https://example.org:8443.
func isOrigin(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && u.Scheme+"://"+u.Host == strings.ToLower(text)
}

// ownHosts returns the gateway's own addresses, which it serves without --allowed-hosts.
func ownHosts(c config) []string {
	own := []string{c.Listen}
	if console, err := url.Parse(c.ConsoleURL); err == nil {
		own = append(own, console.Host)
	}

	return own
}

func hasTokens(c config) bool { return c.Tokens != "" || c.JWTKeys != "" }

// exposure returns a warning if other machines must send their tokens without TLS, and otherwise "". That is no error,
// because a proxy may add TLS.
func exposure(c config) string {
	if !hasTokens(c) || c.HTTPSCert != "" || c.Insecure || proc.OnLoopback(c.Listen) {
		return ""
	}

	return "it listens on " + c.Listen + ", and its traffic is not encrypted. Set --https-cert, or --insecure if the " +
		"network is trusted"
}
