package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/cli/dev"
	"tandem/internal/slow"
)

// deployDir is the directory with the files for systemd, Kubernetes, proxies, Prometheus and Grafana.
var deployDir = filepath.Join("..", "..", "deploy")

// These patterns find metric names, metric types and alert expressions. They are never modified.
var (
	metricWord   = regexp.MustCompile(`\b(?:tandem|process|go)_[a-z_]+\b`)
	scrapedKind  = regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`)
	alertLine    = regexp.MustCompile(`(?s)\n        expr: (?:>\n)?(.*?)\n        (?:for|labels):`)
	metricInPage = regexp.MustCompile("(?m)^\\| `(tandem_[a-z_]+)`")
)

// dashboardQueries returns the expressions of the dashboard's panels, by title, as Grafana would send them.
func dashboardQueries(t *testing.T) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(deployDir, "grafana", "tandem.json"))
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err = errors.Join(err, json.Unmarshal(text, &board)); err != nil {
		t.Fatal(err)
	}
	all := map[string][]string{}
	for _, p := range board.Panels {
		for _, target := range p.Targets {
			all[p.Title] = append(all[p.Title], strings.ReplaceAll(target.Expr, "$__rate_interval", "30s"))
		}
	}
	if len(all) < 20 {
		t.Fatalf("got %d dashboard panels with queries, want at least 20", len(all))
	}
	return all
}

// alertQueries returns the expressions of the alert rules.
func alertQueries(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(deployDir, "prometheus", "alerts.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	all := []string{}
	for _, m := range alertLine.FindAllStringSubmatch(string(text), -1) {
		all = append(all, m[1])
	}
	if n := strings.Count(string(text), "- alert:"); n != len(all) {
		t.Fatalf("found %d alerts, but could extract only %d expressions", n, len(all))
	}
	return all
}

// fetchText returns the body at a URL, or "" unless the request succeeds with 200.
func fetchText(c *http.Client, at string) string {
	response, err := c.Get(at)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return ""
	}
	return string(text)
}

// scrapeAll scrapes the addresses. It returns the names of all series, including those of histograms, and the names of
// the metrics themselves.
func scrapeAll(t *testing.T, c *http.Client, addresses []string) (series, metrics map[string]bool) {
	t.Helper()
	series, metrics = map[string]bool{}, map[string]bool{}
	for _, address := range addresses {
		text := fetchText(c, "http://"+address+"/metrics")
		if text == "" {
			t.Fatalf("%s exports no metrics", address)
		}
		for _, m := range scrapedKind.FindAllStringSubmatch(text, -1) {
			series[m[1]], metrics[m[1]] = true, true
			for _, suffix := range []string{"_bucket", "_sum", "_count"} {
				series[m[1]+suffix] = series[m[1]+suffix] || m[2] == "histogram"
			}
		}
		if tool, err := exec.LookPath("promtool"); err == nil {
			check := exec.Command(tool, "check", "metrics")
			check.Stdin = strings.NewReader(text)
			if out, err := check.CombinedOutput(); err != nil {
				t.Errorf("%s: promtool: %v: %s", address, err, out)
			}
		}
	}
	return series, metrics
}

// startObserved starts a cluster whose nodes export metrics, and returns the nodes' metrics addresses.
func startObserved(t *testing.T, size int) (c *testCluster, nodes []string) {
	t.Helper()
	plan := planWithoutFailover(t, size) // the series must be those of a cluster with nothing to alert on
	for i, base := 0, freePorts(t, size); i < size; i++ {
		nodes = append(nodes, "127.0.0.1:"+strconv.Itoa(base+i))
	}
	plan.Metrics = nodes
	return startPlan(t, plan), nodes
}

// TestObservability checks the dashboard, the alerts and the metrics page against what a cluster exports. If Debian's
// prometheus package is installed, Prometheus also scrapes the cluster and evaluates every query.
func TestObservability(t *testing.T) {
	t.Parallel()
	c, nodes := startObserved(t, 3)
	for i := range 20 {
		c.must(201, "POST", "/api/user/", fmt.Sprintf(`{"id":"o%d","name":"n","email":"e","group":1}`, i))
	}
	for _, query := range []string{"order_by=name", "limit=1"} {
		c.must(200, "GET", "/api/user?"+query, "")
	}
	awaitSeries(c, 3, `^tandem_(scan_seconds_count.* 1|request_seconds_count.*"list".* 2)x`, 2*2) // only one is a scan
	series, metrics := scrapeAll(t, c.client, append([]string{c.plan.HTTP}, nodes...))
	queries := alertQueries(t)
	for _, list := range dashboardQueries(t) {
		queries = append(queries, list...)
	}
	// These metrics exist only while they have something to report.
	metrics["tandem_repair_writes_to_go"], metrics["tandem_repair_seconds_left"] = true, true
	metrics["tandem_healing"], metrics[offsiteSeries] = true, true
	metrics["tandem_links_refused"], metrics[backupMetric] = true, true
	metrics["tandem_certificate_expires_seconds"], metrics["tandem_other_certificate_expires_seconds"] = true, true
	metrics["tandem_event_log_bytes"], metrics["tandem_event_log_oldest_timestamp_seconds"] = true, true
	for _, query := range queries {
		for _, word := range metricWord.FindAllString(query, -1) {
			if !series[word] && !metrics[word] {
				t.Errorf("the query %s uses %s, which no process exports", query, word)
			}
		}
	}
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "reference", "metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for _, m := range metricInPage.FindAllStringSubmatch(string(page), -1) {
		listed[m[1]] = true
	}
	maps.DeleteFunc(metrics, func(name string, _ bool) bool { return !strings.HasPrefix(name, "tandem_") })
	if got, want := slices.Sorted(maps.Keys(listed)), slices.Sorted(maps.Keys(metrics)); !slices.Equal(got, want) {
		t.Errorf("the metrics page lists\n%v\nwant the exported metrics\n%v", got, want)
	}
	t.Run("prometheus", func(t *testing.T) { askPrometheus(t, c, nodes) })
}

// TestAlertsOverLongOutages runs alerts_test.yaml, and checks that it leaves out no alert.
func TestAlertsOverLongOutages(t *testing.T) {
	slow.Test(t, "a variation of TestAlerts")
	t.Parallel()
	rules, tests := readManual(t, "deploy/prometheus/alerts.yaml"), readManual(t, "deploy/prometheus/alerts_test.yaml")
	for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1) {
		if !strings.Contains(tests, `alertname="`+m[1]+`"`) {
			t.Errorf("no test in alerts_test.yaml makes %s fire", m[1])
		}
	}

	tool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("Debian's package prometheus is not installed")
	}
	run := exec.Command(tool, "test", "rules", filepath.Join(deployDir, "prometheus", "alerts_test.yaml"))
	if out, err := run.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// askPrometheus has Prometheus scrape a cluster, and runs every query of the dashboard and the alerts.
func askPrometheus(t *testing.T, c *testCluster, nodes []string) {
	program, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skip("Debian's package prometheus is not installed: the metric names were checked, but the queries were not run")
	}
	dir, listen := t.TempDir(), "127.0.0.1:"+strconv.Itoa(freePorts(t, 1))
	rules, err := filepath.Abs(filepath.Join(deployDir, "prometheus", "alerts.yaml"))
	text, bad := os.ReadFile(filepath.Join(deployDir, "prometheus", "prometheus.yaml"))
	if err = errors.Join(err, bad); err != nil {
		t.Fatal(err)
	}
	// Scrape a second gateway too, which accepts only a token with the role monitor.
	token, tokens := filepath.Join(dir, "token"), filepath.Join(dir, "tokens")
	err = errors.Join(os.WriteFile(token, []byte("secret\n"), 0o600),
		os.WriteFile(tokens, fmt.Appendf(nil, "%x monitor prometheus\n%x admin ada", sha256.Sum256([]byte("secret")),
			sha256.Sum256([]byte("admin"))), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	guarded := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	gateway, err := dev.Launch(dir, "guarded", append(dev.Commands(c.plan)[3], "--listen", guarded, "--tokens", tokens))
	if err != nil {
		t.Fatal(err)
	}
	defer dev.StopProcesses([]dev.Process{gateway}, dev.StopGrace)
	succeed(t, dev.AwaitGateway(t.Context(), gateway, guarded))
	c.allowAnonymous(guarded, "admin")

	settings := strings.NewReplacer("alerts.yaml", rules, ": 5s", ": 500ms", "gateway:8080", c.plan.HTTP+`","`+guarded,
		"/run/secrets/tandem-monitor-token", token,
		"db-0:7500", nodes[0], "db-1:7500", nodes[1], "db-2:7500", nodes[2]).Replace(string(text))
	file := filepath.Join(dir, "prometheus.yaml")
	log, err := os.Create(filepath.Join(dir, "log"))
	if err = errors.Join(err, os.WriteFile(file, []byte(settings), 0o644)); err != nil {
		t.Fatal(err)
	}
	server := exec.Command(program, "--config.file="+file, "--storage.tsdb.path="+dir, "--web.listen-address="+listen)
	server.Stdout, server.Stderr = log, log
	if err = server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Process.Kill(); _ = server.Wait() })
	ask := func(query string) string {
		return fetchText(c.client, "http://"+listen+"/api/v1/query?query="+url.QueryEscape(query))
	}
	const twice = `count(rate(process_cpu_seconds_total[30s])) == 5` // each process was scraped at least twice
	for end := time.Now().Add(patience); !strings.Contains(ask(twice), `"value"`); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			output, _ := os.ReadFile(log.Name())
			t.Fatalf("Prometheus has not scraped every process twice: %s\n%s", ask("up"), output)
		}
		c.must(200, "PUT", "/api/user/", `{"id":"o1","group":2}`)
	}
	for title, queries := range dashboardQueries(t) {
		for _, query := range queries {
			// A single scrape of a busy node may lack some series.
			awaitText(t, "panel "+title+", query "+query, func() (string, error) { return ask(query), nil }, `"value"`)
		}
	}
	for _, query := range alertQueries(t) {
		if response := ask(query); !strings.Contains(response, `"status":"success"`) {
			t.Errorf("alert query %s: got %q, want success", query, response)
		}
	}
}
