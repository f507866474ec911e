package main

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"github.com/google/uuid"

	"tandem/gateway/auth"
	"tandem/gateway/cli"
	"tandem/gateway/rest"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// config is what a gateway is told by flags, or by TANDEM_… in its environment.
type config struct {
	Listen            string           `help:"Address for REST." default:"127.0.0.1:8080"`
	Nodes             string           `help:"All nodes in ring order, name=host:port, separated by commas; as the nodes have it." placeholder:"db-0=host:port,…"`
	Cluster           string           `help:"Name of the cluster." default:"tandem"`
	Shards            int              `help:"Number of shards, as the nodes have it." default:"24"`
	Incarnation       string           `help:"The one cluster of that name to serve, as STATUS of its nodes names it; by default the one that most nodes belong to." placeholder:"UUID"`
	Links             int              `help:"Connections to each node." default:"2"`
	Deadline          time.Duration    `help:"Within which every request is answered; at most 9s." default:"240ms"`
	Try               time.Duration    `help:"After which a try without an answer is repeated at the shard's other replica." default:"50ms"`
	Silence           time.Duration    `help:"After which a connection to a node that says nothing, though an answer is due, is closed and dialled again." default:"80ms"`
	MaxConnections    int              `name:"max-connections" help:"Connections of clients that are open at once; more wait to be accepted." default:"16384"`
	MaxRequests       int              `name:"max-requests" help:"Requests for users that are served at once, at most; others wait while their deadline allows. 0: 1000 for each CPU that the gateway may use." default:"0"`
	Lists             int              `help:"Lists that are read from the nodes at once, and so the memory they take: up to 1,000 users each." default:"32"`
	UnreadMB          int              `name:"unread-mb" help:"How much of lists is kept for clients that read them slowly, MiB; a quarter of it for lists of at most 256 KiB." default:"64"`
	SlowKB            int              `name:"slow-kb" help:"A client that takes less of a list than so many KiB a second, after the first second, is cut off." default:"1024"`
	CorsOrigins       []string         `name:"cors-origins" help:"Origins whose pages may use this interface in browsers (CORS), separated by commas, or * for all; by default none." placeholder:"ORIGINS,..."`
	ClientConnections int              `name:"client-connections" help:"Connections that one client address may have open at once; 0 for no limit." default:"0"`
	ClientRate        int              `name:"client-rate" help:"Requests a second that one client address is answered; 0 for no limit." default:"0"`
	ClientBurst       int              `name:"client-burst" help:"Requests that may come at once within --client-rate; 0 for those of a second." default:"0"`
	SlowRequest       time.Duration    `name:"slow-request" help:"A request that takes longer is written to the log, with where its time went." default:"200ms"`
	Drain             time.Duration    `help:"How long to keep serving after SIGTERM while /readyz fails, so that load balancers can move away." default:"5s"`
	Health            bool             `help:"Ask the gateway at --listen whether it is ready (/readyz), and exit with 0 or 1." env:"-"`
	Version           kong.VersionFlag `help:"Say which program this is, and exit." env:"-"`

	HTTPSCert   string `name:"https-cert" help:"File with the certificate for REST, which has HTTPS then. It is read anew when it changes." placeholder:"FILE"`
	HTTPSKey    string `name:"https-key" help:"File with its private key." placeholder:"FILE"`
	Tokens      string `help:"File of the tokens that allow to use REST: HASH ROLE NAME [DATE] a line. It is read anew when it changes." placeholder:"FILE"`
	JWTKeys     string `name:"jwt-jwks" help:"File or URL of the keys (JWK Set) by which JWTs are known: those hold as tokens do, then." placeholder:"FILE|URL"`
	JWTAudience string `name:"jwt-audience" help:"The audience (aud) that a JWT must be for." placeholder:"TEXT"`
	JWTIssuer   string `name:"jwt-issuer" help:"Who must have issued it (iss)." placeholder:"TEXT"`
	JWTRoles    string `name:"jwt-roles" help:"The claim that has its role: read, write or admin." default:"roles"`
	AuditLog    string `name:"audit-log" help:"File that gets a line of JSON for each write, and for calls that are refused. It is opened anew at SIGHUP." placeholder:"FILE"`
	OpenMetrics bool   `name:"open-metrics" help:"Show /metrics without a token."`
	OpenConsole bool   `name:"open-console" help:"Show the console and /status without a token; users still need one."`
	certs.Settings
	proc.LogSettings
	proc.FileSettings
}

// The limits of settings.
const (
	maxLists    = 1 << 16
	minUnreadMB = 24 // a page of the longest users is to fit what is for long lists
	maxUnreadMB = 1 << 20
	maxSlowKB   = 1 << 20
	maxRate     = 1_000_000

	minTime     = time.Millisecond
	maxDeadline = time.Duration(shard.RememberFor / 10 * 9) // a request id must be known for longer than it is in use
)

// errConfig is the class of settings that cannot be.
var errConfig = proc.ErrSettings

// check returns the ring and the layout that the settings name. Error: errConfig.
func check(c config) ([]proc.Member, shard.Layout, error) {
	members, err := proc.ParseNodes(c.Nodes)
	if err != nil {
		return nil, shard.Layout{}, err
	}
	layout := shard.Layout{Nodes: len(members), Shards: c.Shards}
	if err = shard.CheckLayout(layout); err != nil {
		return nil, layout, fmt.Errorf("%w: %w", errConfig, err)
	}
	err = cmp.Or(proc.CheckName("--cluster", c.Cluster),
		proc.Within("--links", c.Links, 1, 64),
		proc.Within("--max-connections", c.MaxConnections, 1, proc.MaxConnections),
		proc.Within("--max-requests", c.MaxRequests, 0, proc.MaxConnections),
		proc.Within("--client-connections", c.ClientConnections, 0, proc.MaxConnections),
		proc.Within("--client-rate", c.ClientRate, 0, maxRate),
		proc.Within("--client-burst", c.ClientBurst, 0, maxRate),
		proc.Within("--lists", c.Lists, 1, maxLists),
		proc.Within("--unread-mb", c.UnreadMB, minUnreadMB, maxUnreadMB),
		proc.Within("--slow-kb", c.SlowKB, 1, maxSlowKB),
		proc.Within("--deadline", c.Deadline, minTime, maxDeadline),
		proc.Within("--try, the --deadline at most", c.Try, minTime, c.Deadline),
		proc.Within("--slow-request", c.SlowRequest, 0, time.Hour),
		proc.Within("--drain", c.Drain, 0, time.Hour),
		proc.Within("--silence", c.Silence, minTime, maxDeadline))
	if err != nil {
		return nil, layout, err
	}
	for _, origin := range c.CorsOrigins {
		u, err := url.Parse(origin)
		if origin != "*" && (err != nil || u.Host == "" || u.Scheme+"://"+u.Host != strings.ToLower(origin)) {
			return nil, layout, fmt.Errorf("%w: --cors-origins: expected * or origins like https://host:port, found %q",
				errConfig, origin)
		}
	}
	if (c.HTTPSCert == "") != (c.HTTPSKey == "") {
		return nil, layout, fmt.Errorf("%w: expected --https-cert and --https-key together, found %q and %q", errConfig,
			c.HTTPSCert, c.HTTPSKey)
	}
	if (c.JWTKeys == "") != (c.JWTAudience == "") || (c.JWTKeys == "") != (c.JWTIssuer == "") {
		return nil, layout, fmt.Errorf("%w: expected --jwt-jwks, --jwt-audience and --jwt-issuer together", errConfig)
	}
	if _, err = uuid.Parse(c.Incarnation); err != nil && c.Incarnation != "" {
		return nil, layout, fmt.Errorf("%w: --incarnation: expected a UUID, as STATUS of a node names it, found %q: %w",
			errConfig, c.Incarnation, err)
	}
	return members, layout, nil
}

// gatewayHelp says what the program is.
const gatewayHelp = "The gateway of a Tandem cluster: serves users over REST and keeps no data. " +
	"Without a command it runs the server; the commands are clients of a running gateway."

// flags is how settings are read from arguments and the environment. What is asked for goes to out, what is wrong
// to log.
func flags(out, log io.Writer, exit func(int)) []kong.Option {
	return []kong.Option{kong.Name("gateway"), kong.DefaultEnvars("TANDEM"), kong.Writers(out, log), kong.Exit(exit),
		proc.ReadFile(), kong.Vars{"version": "gateway " + proc.Build()}, kong.Description(gatewayHelp),
		kong.Help(cli.PrintHelp)}
}

// routerConfigOf returns the router's share of the settings.
func routerConfigOf(c config, traced bool) router.Config {
	return router.Config{Cluster: c.Cluster, Incarnation: c.Incarnation, Listen: c.Listen, Links: c.Links,
		Silence: c.Silence, Deadline: c.Deadline, Try: c.Try, SlowRequest: c.SlowRequest, Traced: traced}
}

// restConfigOf returns the REST service's share of the settings.
func restConfigOf(c config) rest.Config {
	return rest.Config{Deadline: c.Deadline, SlowRequest: c.SlowRequest, SlowKB: c.SlowKB, Lists: c.Lists,
		UnreadMB: c.UnreadMB, ClientConnections: c.ClientConnections, ClientRate: c.ClientRate,
		ClientBurst: c.ClientBurst, OpenMetrics: c.OpenMetrics, OpenConsole: c.OpenConsole}
}

// authConfigOf returns the settings that name the sources of tokens.
func authConfigOf(c config) auth.Config {
	return auth.Config{Tokens: c.Tokens, JWTKeys: c.JWTKeys, JWTAudience: c.JWTAudience, JWTIssuer: c.JWTIssuer,
		JWTRoles: c.JWTRoles}
}
