// Go listens with Multipath TCP by default, whose sockets do not take the filter of front.EmptyBacklog.
//go:debug multipathtcp=0

package main

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"
	"github.com/google/uuid"
	"golang.org/x/net/netutil"

	"tandem/gateway/admission"
	"tandem/gateway/audit"
	"tandem/gateway/auth"
	"tandem/gateway/cli"
	"tandem/gateway/front"
	"tandem/gateway/metrics"
	"tandem/gateway/rest"
	"tandem/gateway/router"
	"tandem/gateway/status"
	"tandem/gateway/tracing"
	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// garbage is how much of it may gather, in percent of what lives on the heap, which is little: collecting less often
// costs a few MiB.
const garbage = 400

// maxHeap is the heap in bytes, beside what --unread-mb allows, from which on garbage is collected as it comes.
// GOMEMLIMIT in the environment overrides it.
const maxHeap = 192 << 20

func main() {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(cli.Run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}

	config := config{}
	output, reloads := proc.Start("gateway"), proc.Reloads() // first of all: until then SIGHUP ends the process
	told := kong.Parse(&config, flags(proc.Piped{To: os.Stdout}, output, func(code int) { proc.Exit(output, code) })...)
	if config.Health {
		r, err := cli.Probe(config.Listen, config.HTTPSCert != "")
		os.Exit(cli.ReportProbe(r, err, os.Stderr))
	}
	proc.SetLog(output, config.LogSettings)
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	heap := int64(config.UnreadMB)<<20 + maxHeap
	proc.TuneRuntime(garbage, heap, 0)
	go admission.AdjustMemoryLimit(garbage, heap)
	uuid.EnableRandPool()
	log := slog.Default()
	members, layout, err := check(config)
	proc.StopIf(output, err)
	source, err := certs.Start(config.Settings, shard.Identity{Cluster: config.Cluster, Role: shard.RoleGateway}, log)
	proc.StopIf(output, err)
	listener, err := proc.Listen(config.Listen)
	proc.StopIf(output, err)
	service, err := startGateway(config, members, layout, source, log)
	proc.StopIf(output, err)
	metrics.RegisterDroppedLogs(service.Metrics, output)
	metrics.RegisterCertificate(service.Metrics, source)
	routed, shared := make(chan http.Handler, 1), make(chan http.Handler, 1)
	routed <- rest.Routes(service)
	find, err := auth.Open(authConfigOf(config), service.HasKeys, log)
	proc.StopIf(output, err)
	handler := rest.LimitRequests(service, rest.Authorize(service, find, current(routed)))
	warnOpen(openTo(config), log)
	limited := netutil.LimitListener(admission.Listener{Listener: listener}, config.MaxConnections)
	limited = rest.LimitConnections(service, limited)
	if config.HTTPSCert != "" {
		secured, err := certs.Server(config.HTTPSCert, config.HTTPSKey, log)
		proc.StopIf(output, err)
		limited = tls.NewListener(limited, secured)
	}
	shared <- rest.AllowOrigins(config.CorsOrigins, handler)
	s := front.Serve(limited, handler, current(shared), service.Draining, service.Metrics, log)
	go runReload(reloading{service, output, told.Model, routed, shared, handler}, reloads)
	log.Info("serving REST", "listen", listener.Addr().String(), "nodes", config.Nodes)
	select {
	case why := <-stop:
		log.Info("stopping", "signal", why.String())
		front.Drain(service.Draining, config.Drain, why, stop)
		front.EmptyBacklog(listener)
		if !front.Shutdown(s) {
			log.Warn("closing connections with unfinished requests", "waited", front.ShutdownTimeout)
		}
		flushLogs(service.Audit, service.Traces)
		log.Info("stopped")
	case err = <-s.Served:
		proc.StopIf(output, err)
	}
	proc.Exit(output, 0)
}

// startGateway starts the parts of a gateway and returns the REST service on top of them.
func startGateway(c config, members []proc.Member, layout shard.Layout, source certs.Source, log *slog.Logger) (
	*rest.Service, error) {
	m := metrics.New()

	traces, err := tracing.Open(members, layout, proc.Build())
	if err != nil {
		return nil, err
	}
	if traces != nil {
		go tracing.Run(traces)
	}

	auditLog, err := audit.Open(c.AuditLog, m.Registry, log)
	if err != nil {
		return nil, err
	}

	intake, err := admission.StartIntake(admission.IntakeThreshold)
	if err != nil {
		return nil, err
	}

	gate := admission.NewGate(admission.Config{Nodes: len(members), MaxRequests: c.MaxRequests,
		MaxConnections: c.MaxConnections, Deadline: c.Deadline}, m)
	nodes := router.Start(routerConfigOf(c, traces != nil), members, layout, source, gate, m, log)

	var hasKeys chan struct{}
	if c.JWTKeys != "" {
		hasKeys = make(chan struct{})
	}

	return rest.Start(rest.Service{
		Config:   restConfigOf(c),
		Router:   nodes,
		Monitor:  status.Start(nodes, source, openTo(c), m, log),
		Gate:     gate,
		Intake:   intake,
		Audit:    auditLog,
		Traces:   traces,
		HasKeys:  hasKeys,
		Draining: make(chan struct{}),
		Metrics:  m,
		Log:      log,
	}), nil
}

// warnOpen has the log say what strangers could do, if that is anything.
func warnOpen(open string, log *slog.Logger) {
	if open != "" {
		log.Warn("this gateway is open to strangers", "reason", open)
	}
}

// openTo says what strangers could do to a gateway with these settings; "" if only this machine reaches it, or if that
// is allowed.
func openTo(c config) string {
	hasTokens := c.Tokens+c.JWTKeys != ""
	if c.HTTPSCert != "" && hasTokens || c.Insecure || proc.OnLoopback(c.Listen) {
		return ""
	}
	open, missing := "whoever reaches that reads and writes all users", "--tokens"
	switch {
	case hasTokens:
		open, missing = "what passes there can be read on the way", "--https-cert"
	case c.HTTPSCert == "":
		missing = "--tokens and --https-cert"
	}
	return fmt.Sprintf("it listens at %s, and %s. Give it %s, or --insecure if the network keeps strangers away", c.Listen,
		open, missing)
}
