package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
	"github.com/google/uuid"
	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"

	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

const (
	readFor  = 10 * time.Second // for a request to arrive whole
	writeFor = 15 * time.Second // for an answer to be taken
	idleFor  = 2 * time.Minute  // between two requests of a connection
)

// maxBodies bounds the large bodies that are read at once, and so the memory they take: up to 256 KiB each.
const maxBodies = 128

// failureLines is how many lines the log may have of single requests that failed, before it is one a second.
const failureLines = 10

// maxHeaders bounds the header of a request in bytes; the library adds 4 KiB.
const maxHeaders = 16 << 10

// garbage is how much of it may gather, in percent of what lives on the heap, which is little: collecting less often
// costs a few MiB.
const garbage = 400

// maxHeap is the heap in bytes, beside what --unread-mb allows, from which on garbage is collected as it comes.
// GOMEMLIMIT in the environment overrides it.
const maxHeap = 192 << 20

// commands are what a gateway does besides serving, by its first argument: each returns an exit code.
var commands = map[string]func(args []string, in io.Reader, out, log io.Writer) int{"import": runImport,
	"export": runExport, "status": runStatus, "purge": runPurge}

func main() {
	if len(os.Args) > 1 && commands[os.Args[1]] != nil {
		os.Exit(commands[os.Args[1]](os.Args[2:], os.Stdin, os.Stdout, os.Stderr))
	}
	config := config{}
	output, reloads := proc.Start("gateway"), proc.Reloads() // first of all: until then SIGHUP ends the process
	told := kong.Parse(&config, flags(proc.Piped{To: os.Stdout}, output, func(code int) { proc.Exit(output, code) })...)
	if config.Health {
		r, err := askHealth(config)
		os.Exit(reportHealth(r, err, os.Stderr))
	}
	proc.SetLog(output, config.LogSettings)
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	heap := int64(config.UnreadMB)<<20 + maxHeap
	proc.TuneRuntime(garbage, heap, 0)
	go fitMemory(heap)
	uuid.EnableRandPool()
	log := slog.Default()
	members, layout, err := check(config)
	proc.StopIf(output, err)
	source, err := certs.Start(config.Settings, shard.Identity{Cluster: config.Cluster, Role: shard.RoleGateway}, log)
	proc.StopIf(output, err)
	listener, err := proc.Listen(config.Listen)
	proc.StopIf(output, err)
	wiring, err := withAudit(withTraces(open(config, members, layout, source, log)))
	proc.StopIf(output, err)
	wiring.Intake, err = startIntake(intakeFrom)
	proc.StopIf(output, err)
	countDropped(wiring.Metrics, output)
	countCertificate(wiring.Metrics, source)
	routed, shared := make(chan http.Handler, 1), make(chan http.Handler, 1)
	routed <- routes(wiring)
	find, err := openTokens(wiring)
	proc.StopIf(output, err)
	handler := limitRequests(wiring, authorize(wiring, find, current(routed)))
	warnOpen(openTo(config), log)
	limited := limitConnections(wiring, netutil.LimitListener(peerListener{listener}, config.MaxConnections))
	if config.HTTPSCert != "" {
		secured, err := certs.Server(config.HTTPSCert, config.HTTPSKey, log)
		proc.StopIf(output, err)
		limited = tls.NewListener(limited, secured)
	}
	shared <- allowOrigins(config.CorsOrigins, handler)
	s := startServing(wiring, limited, handler, current(shared))
	go runReload(reloading{wiring, output, told.Model, routed, shared, handler}, reloads)
	log.Info("serving REST", "listen", listener.Addr().String(), "nodes", config.Nodes)
	select {
	case why := <-stop:
		log.Info("stopping", "signal", why.String())
		drain(wiring, why, stop)
		emptyBacklog(listener)
		if !finish(s) {
			log.Warn("closing connections with unfinished requests", "waited", stopFor)
		}
		flushLogs(wiring)
		log.Info("stopped")
	case err = <-s.served:
		proc.StopIf(output, err)
	}
	proc.Exit(output, 0)
}

// open wires the gateway and sets the connections' loops going.
func open(config config, members []member, layout shard.Layout, source certs.Source, log *slog.Logger) *wiring {
	mine := peer.FirstGreeting(shard.RoleGateway, config.Cluster, config.Listen, members, layout.Shards)
	mine.Ring, mine.Build = shard.RingHash(mine.Names), proc.Build()
	wiring := &wiring{Config: config, Layout: layout, Members: members, Mine: mine, Gate: newGate(config, len(members)),
		Views: make(chan viewSet, 1), ViewReports: make(chan viewReport, len(members)),
		ClusterReports: make(chan clusterReport, len(members)),
		Outages:        make(chan outage, len(members)), Links: make([][]*linkHandle, len(members)),
		Watches: make(chan watch), HasKeys: make(chan struct{}), Draining: make(chan struct{}),
		Lists: make(chan struct{}, config.Lists), Bodies: make(chan struct{}, maxBodies),
		Metrics: withAdmissionMetrics(newMetrics()),
		Clients: newClients(config), Batches: make(chan struct{}, maxBatches),
		Waves:    make(chan *wave, keptWaves),
		Failures: rate.NewLimiter(1, failureLines), Slow: rate.NewLimiter(1, failureLines), Certs: source, Log: log}
	showGate(wiring.Metrics, wiring.Gate)
	reservations, long, small := make(chan reservation, 64), maxLong(config), config.UnreadMB<<20-maxLong(config)
	wiring.Reservations = reservations
	wiring.Metrics.UnreadMost.WithLabelValues("small").Set(float64(small))
	wiring.Metrics.UnreadMost.WithLabelValues("long").Set(float64(long))
	go runBudgets(reservations, unreadBudget{limit: small, gauge: wiring.Metrics.Unread.WithLabelValues("small")},
		unreadBudget{limit: long, gauge: wiring.Metrics.Unread.WithLabelValues("long")})
	views := make([]shard.View, layout.Shards) // those that the cluster is bootstrapped with, until a node tells others
	for s := range views {
		views[s] = shard.InitialView(layout, s)
	}
	wiring.Views <- viewSet{Views: views, Changed: make(chan struct{})}
	for node, member := range members {
		names := proc.NewNames(member.Address, proc.AskNameServer)
		wiring.Names = append(wiring.Names, names)
		go proc.RunNames(names)
		for range config.Links {
			link := &linkHandle{member.Name, max(config.Silence/silenceTicks, time.Millisecond), make(chan request, linkQueue),
				make(chan chan<- linkState), make(chan struct{}, 1), wiring.ViewReports}
			wiring.Links[node] = append(wiring.Links[node], link)
		}
	}
	go mergeReports(wiring)
	go logOutages(wiring, time.Now())
	go runOverview(wiring)
	for node, links := range wiring.Links {
		for _, link := range links {
			go runLink(wiring, node, link)
		}
	}
	return wiring
}

// newServer makes the server, with a limit on everything that a client can make it wait for.
func newServer(handler http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{Handler: lingering(handler),
		ReadHeaderTimeout: readFor, ReadTimeout: readFor, WriteTimeout: writeFor,
		IdleTimeout:    idleFor,
		MaxHeaderBytes: maxHeaders, DisableGeneralOptionsHandler: true,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
}

// lingering has a handler's answer reach clients that close the connection behind it, although their bodies were not
// read whole: net/http closes at once then, and what still arrives makes the client's kernel throw the answer away (RFC
// 9112, section 9.6). With other connections net/http reads the rest itself.
func lingering(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r)
		if r.Close && r.ContentLength != 0 && r.Header.Get("Expect") == "" {
			_ = http.NewResponseController(w).Flush() // a client that has gone cannot be told
			_, _ = io.CopyN(io.Discard, r.Body, maxBatch)
		}
	})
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
