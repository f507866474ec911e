package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// seriesValues maps a series, including its labels, to its samples: one per minute, in promtool's notation.
type seriesValues map[string]string

// alertCase is an event in a healthy cluster, and the number of alerts with a given name that then fire.
type alertCase struct {
	alert, story string
	minute       int          // when the alerts are counted
	changed      seriesValues // keyed by regular expression, which must match series that the cluster exports
	added        seriesValues // series that exist only during the outage
	firing       int
}

// vanishes is a series whose process is down from the third minute on.
const vanishes = "1 1 stale"

// lateGets makes TandemRequestsLate fire. It is never modified.
var lateGets = seriesValues{
	`tandem_request_seconds_count{operation="get"}`:            "0+60x9",
	`tandem_request_seconds_bucket{operation="get",le="0.25"}`: "0+30x9",
}

// alertCases run against five nodes with 24 shards, and two gateways.
var alertCases = []alertCase{
	{"TandemBackupStale", "the backup hangs", 20, nil, seriesValues{backupMetric: "0 60x20"}, 1},
	{"TandemBackupStale", "the backup follows", 20, nil, seriesValues{backupMetric: "0+60x20"}, 0},
	{"TandemNoBackup", "the backup is gone", 20, nil, seriesValues{backupMetric: vanishes}, 1},
	{"TandemOffsiteCopyOld", "the copies stop", 190, nil, seriesValues{offsiteSeries: "60x200"}, 1},
	{"TandemOffsiteCopyOld", "one copy fails", 135, nil, seriesValues{offsiteSeries: "60x135 8160x60"}, 0},

	{"TandemDown", "one of two gateways is down", 5, seriesValues{`^up.*"gateway-0"`: "1 1 0x9"}, nil, 1},
	{"TandemDown", "the backup is down", 5, nil, seriesValues{`up{job="tandem-backup"}`: "1 1 0x9"}, 1},
	{"TandemDown", "a node is down", 5, seriesValues{`^up.*"db-0"`: "1 1 0x9"}, nil, 1},
	{"TandemDown", "a node restarts", 3, seriesValues{`^up.*"db-0"`: "1 1 0 1x9"}, nil, 0},
	{"TandemNoGateway", "all gateways are down", 5, seriesValues{`^up.*"gateway-`: "1 1 0x9"}, nil, 1},
	{"TandemNoGateway", "all gateways leave service discovery", 5, seriesValues{`^up.*"gateway-`: vanishes}, nil, 1},
	{"TandemNoGateway", "one gateway is down", 5, seriesValues{`^up.*"gateway-0"`: "1 1 0x9"}, nil, 0},
	{"TandemNodeUnreachable", "one gateway is cut off from a node", 5,
		seriesValues{`^tandem_links_up.*"gateway-0".*"db-1"`: "2 2 0x9"}, nil, 1},
	{"TandemNoNode", "all nodes are down", 5, seriesValues{`^tandem_links_up`: "2 2 0x9"}, nil, 1},
	{"TandemNoNode", "one gateway is cut off", 5, seriesValues{`^tandem_links_up.*"gateway-0"`: "2 2 0x9"}, nil, 0},

	{"TandemShardNotServed", "both nodes of five shards vanish", 5,
		seriesValues{`^tandem_shard_.*"db-[01]"`: vanishes, `^tandem_shard_.*"db-[234]"`: "1x9"}, nil, 5},
	{"TandemShardNotServed", "all nodes vanish", 5, seriesValues{`^tandem_shard_`: vanishes}, nil, 24},
	{"TandemShardNotServed", "a node vanishes and its backups take over", 5,
		seriesValues{`^tandem_shard_.*"db-0"`: vanishes, `^tandem_shard_.*"db-[1234]"`: "1x9"}, nil, 0},
	{"TandemShardNotServed", "a leader cannot serve one shard", 5, seriesValues{
		`^tandem_shard_serving.*shard="3"`: "1 1 0x9", `^tandem_shard_serving.*shard="([^3]|\d\d)"`: "1x9",
		`^tandem_shard_leader`: "1x9"}, nil, 1},

	{"TandemUnderReplicated", "a backup stays down", 9,
		seriesValues{`^tandem_shards_under_replicated.*"db-2"`: "0 5x9"}, nil, 1},
	{"TandemUnderReplicated", "a backup returns soon", 4,
		seriesValues{`^tandem_shards_under_replicated.*"db-2"`: "0 5 5 5 5 0x9"}, nil, 0},
	{"TandemOneCopy", "a leader continues alone, and its backup knows nothing of it", 4,
		seriesValues{`^tandem_shard_copies.*"db-2"`: "2 1x9"}, nil, 1},
	{"TandemOneCopy", "a backup is down, and its shards have a witness", 4,
		seriesValues{`^tandem_shard_copies.*"db-2"`: "2 stale"}, nil, 0},
	{"TandemWitnessAlmostFull", "a witness nears its limit", 3,
		seriesValues{`^tandem_witness_bytes.*"db-2"`: "0 5e8 9e8x9"}, nil, 1},
	{"TandemWitnessAlmostFull", "a witness is half full", 3,
		seriesValues{`^tandem_witness_bytes.*"db-2"`: "0 5e8x9"}, nil, 0},
	{"TandemHealing", "a node stays dead", 3, nil, seriesValues{`tandem_healing{peer="db-1",state="done"}`: "1x9"}, 1},
	{"TandemHealing", "a node restarts", 3, nil, seriesValues{`tandem_healing{peer="db-1",state="pending"}`: "1x9"}, 0},
	{"TandemHealingWaits", "no room", 7, nil, seriesValues{`tandem_healing{peer="db-1",state="waiting"}`: "1x9"}, 1},
	{"TandemNodeLacks", "a disk is full", 5, seriesValues{`^tandem_node_lacks.*"disk".*"db-2"`: "0 1x9"}, nil, 1},
	{"TandemStraggler", "two nodes find a third one late", 5,
		seriesValues{`^tandem_peer_straggling.*peer="db-2".*"network"`: "0 1x9"}, nil, 1},
	{"TandemStraggler", "a node is late for a moment", 4,
		seriesValues{`^tandem_peer_straggling.*peer="db-2".*"network"`: "0 1 0x9"}, nil, 0},

	{"TandemRequestsFail", "one read in a hundred fails", 6, seriesValues{
		`^tandem_requests_total.*"get".*"200"`: "0+990x9", `^tandem_requests_total.*"get".*"503"`: "0+10x9"}, nil, 1},
	{"TandemRequestsFail", "only health checks fail", 6, seriesValues{
		`^tandem_requests_total.*"get".*"200"`: "0+990x9", `^tandem_requests_total.*"health".*"503"`: "0+60x9"}, nil, 0},
	{"TandemRequestsLate", "one read in a hundred is late", 6, seriesValues{
		`^tandem_request_seconds_count.*"get"`: "0+1000x9", `^tandem_request_seconds_bucket.*"get"`: "0+990x9"}, nil, 1},
	{"TandemRequestsLate", "only scans are slow", 6, seriesValues{
		`^tandem_request_seconds_count.*"list"`: "0+60x9", `^tandem_scan_seconds_count`: "0+60x9"}, nil, 0},
	{"TandemRequestsLate", "lists are late beside fast scans", 6, seriesValues{
		`^tandem_request_seconds_count.*"list"`: "0+70x9", `^tandem_request_seconds_bucket.*"list"`: "0+60x9",
		`^tandem_scan_seconds`: "0+60x9"}, nil, 1},
	{"TandemRequestsLate", "only gateway status is slow", 6, seriesValues{
		`^tandem_request_seconds_.*"get"`: "0+1000x9", `^tandem_request_seconds_count.*"status"`: "0+60x9"}, nil, 0},
	{"TandemLateForCPU", "a node and a gateway wait for a CPU", 6, seriesValues{
		`^tandem_cpu_waits_total.*"(db-2|gateway-0)"`: "0+30x9"}, lateGets, 2},
	{"TandemLateForCPU", "the CPUs are busy, but no request is late", 6, seriesValues{
		`^tandem_cpu_waits_total`: "0+30x9"}, nil, 0},
	{"TandemLateForDisk", "a node's syncs are slow", 6, seriesValues{
		`^tandem_commit_seconds_count.*"db-2"`: "0+60x9"}, lateGets, 1},
	{"TandemLateForDisk", "a node's syncs wait for a CPU", 6, seriesValues{
		`^tandem_(commit_seconds_count|cpu_waits_total).*"db-2"`: "0+60x9"}, lateGets, 0},

	{"TandemDiskSlow", "a disk is slow", 6, seriesValues{`^tandem_disk_state.*"db-2".*"slow"`: "0x3 1x9"}, nil, 1},
	{"TandemDiskAlmostFull", "a disk fills up", 9, seriesValues{`^tandem_disk_size_bytes`: "100x9",
		`^tandem_disk_free_bytes.*"db-2"`: "50 5x9", `^tandem_disk_free_bytes.*"db-[0134]"`: "50x9"}, nil, 1},

	{"TandemEventsFillDisk", "events grow by 1 MB a minute, with room for a day", 90, nil, seriesValues{
		eventSeries: "0+1e6x100", roomSeries: "1.5e9-1e6x100"}, 1},
	{"TandemEventsFillDisk", "events expire as fast as they arrive", 90, nil, seriesValues{
		eventSeries: "1e9x100", roomSeries: "1e6x100"}, 0},

	{"TandemRepairStands", "a repair falls behind", 15, nil, seriesValues{repairSeries: "_ 1000+10x20"}, 1},
	{"TandemRepairStands", "a repair has just begun", 3, nil, seriesValues{repairSeries: "_ 1000+10x20"}, 0},
	{"TandemRepairStands", "a repair advances", 15, nil, seriesValues{repairSeries: "_ 1000-10x20"}, 0},
	{"TandemRepairStands", "a repair has ended", 12, nil, seriesValues{repairSeries: "_ 1000x8 stale"}, 0},

	{"TandemMoveStalled", "a new node is never started", 8, seriesValues{`^tandem_resize_idle`: "0+60x20"}, nil, 1},
	{"TandemMoveStalled", "a gateway restarts during a stall", 8, seriesValues{
		`^tandem_resize_idle.*"gateway-0"`: "0+60x20", `^tandem_resize_idle.*"gateway-1"`: "0+60x6 0+60x9"}, nil, 1},
	{"TandemMoveStalled", "a move waits for a restart", 8,
		seriesValues{`^tandem_resize_idle`: "0x3 0+60x4 0x9"}, nil, 0},

	{"TandemLeadersUnsteady", "300 takeovers", 15,
		seriesValues{`^tandem_view_changes_total.*"gateway-.*"takeover"`: "0+20x20"}, nil, 1},
	{"TandemLeadersUnsteady", "two gateways see the same 150 takeovers", 15,
		seriesValues{`^tandem_view_changes_total.*"gateway-.*"takeover"`: "0+10x20"}, nil, 0},

	{"TandemStorageErrors", "a compaction fails", 3,
		seriesValues{`^tandem_rocksdb_errors_total.*"db-2"`: "0 0 1x9"}, nil, 1},
	{"TandemStorageErrors", "RocksDB stops writes", 3, seriesValues{`^tandem_rocksdb_stopped.*"db-2"`: "0 0 1x9"}, nil, 1},
	{"TandemWritesLost", "a node keeps a copy with lost writes", 3,
		seriesValues{`^tandem_lost_write_copies.*"db-2"`: "0 0 1x9"}, nil, 1},
	{"TandemReplicasDiffer", "a scrub finds a difference", 3,
		seriesValues{`^tandem_scrub_differs.*shard="3"`: "0 0 1x9"}, nil, 1},
	{"TandemUniqueConflicts", "a check finds a shared email", 8,
		seriesValues{`^tandem_unique_conflicts.*"db-2"`: "0 1x9"}, nil, 1},
	{"TandemUniqueConflicts", "an operator cleans up at once", 8,
		seriesValues{`^tandem_unique_conflicts.*"db-2"`: "0x4 1 1 0x9"}, nil, 0},
	{"TandemScrubOverdue", "one shard is not compared for three days", 24*60 + 5, seriesValues{
		`^tandem_scrub_timestamp_seconds.*shard="3"`: "-172800x1500", // two days before promtool's clock starts at 0
		`^tandem_scrub_timestamp_seconds.*shard="4"`: "0+60x1500"}, nil, 1},
	{"TandemClockSkew", "a node is ahead, and a gateway behind", 5, seriesValues{
		`^tandem_clock_seconds.*"db-2"`: "5+60x9", `^tandem_clock_seconds.*"gateway-0"`: "-5+60x9"}, nil, 2},
	{"TandemAnswersUnread", "a client does not read", 4, seriesValues{
		`^tandem_answers_bytes.*"db-2"`: "0 90x9", `^tandem_answers_most_bytes.*"db-2"`: "100x9"}, nil, 1},
	{"TandemRefused", "a node has another ring", 4, nil, seriesValues{
		`tandem_links_refused{job="tandem-gateway",instance="gateway-0",node="db-1",reason="ring"}`: "_ 2x9"}, 1},
	{"TandemTokenFileInvalid", "a role is misspelt", 5, nil, seriesValues{
		`tandem_token_file_invalid{instance="gateway"}`: "1x20"}, 1},
	{"TandemCertificateExpires", "a certificate has expired, and its CA soon will", 20, nil, seriesValues{
		`tandem_certificate_expires_seconds{instance="db-0"}`:                        "60x20",
		`tandem_other_certificate_expires_seconds{instance="db-0",certificate="ca"}`: "86400x20"}, 2},
	{"TandemBug", "a handler panics", 3, seriesValues{`^tandem_panics_total.*"gateway-0"`: "0 0 1x9"}, nil, 1},
}

const offsiteSeries = "tandem_backup_offsite_timestamp_seconds"

const repairSeries = `tandem_repair_writes_to_go{job="tandem-node",instance="db-0",backup="db-1",shard="0"}`

const (
	eventSeries = `tandem_event_log_bytes{job="tandem-node",instance="db-9",shard="0"}`
	roomSeries  = `tandem_disk_room_bytes{job="tandem-node",instance="db-9"}`
)

var scrapedSample = regexp.MustCompile(`(?m)^(tandem_\w+)(?:\{(.*)\})? (\S+)$`)

// scrapeSeries returns what Prometheus would store of a target that does not change for 20 minutes.
func scrapeSeries(c *testCluster, job, instance, address string) seriesValues {
	target := fmt.Sprintf("job=%q,instance=%q", job, instance)
	all := seriesValues{"up{" + target + "}": "1x20"}

	for _, m := range scrapedSample.FindAllStringSubmatch(fetchText(c.client, "http://"+address+"/metrics"), -1) {
		value, err := strconv.ParseFloat(m[3], 64)
		if err != nil {
			c.t.Fatal(m[0], err)
		}
		all[m[1]+"{"+target+","+m[2]+"}"] = strconv.FormatFloat(value, 'f', -1, 64) + "x20"
		if m[1] == "tandem_clock_seconds" { // promtool's clock starts at 0
			all[m[1]+"{"+target+",}"] = "0+60x20"
		}
	}

	return all
}

// scrapeCluster scrapes the nodes from firstNode on. It scrapes the gateway twice, to simulate two gateways.
func scrapeCluster(c *testCluster, firstNode int) seriesValues {
	all := scrapeSeries(c, "tandem-gateway", "gateway-0", c.plan.HTTP)
	maps.Copy(all, scrapeSeries(c, "tandem-gateway", "gateway-1", c.plan.HTTP))
	for i := firstNode; i < c.plan.Nodes; i++ {
		maps.Copy(all, scrapeSeries(c, "tandem-node", c.plan.Names[i], c.plan.Metrics[i]))
	}

	return all
}

// promtoolCase converts a case to a promtool test. The input includes the cluster's series that the alert's expression
// refers to.
func promtoolCase(t *testing.T, c alertCase, expression string, cluster seriesValues) map[string]any {
	// The scraped series last only 20 minutes, so a longer case gets just the series in c.changed and c.added.
	all := seriesValues{}
	for series, values := range cluster {
		if name, _, _ := strings.Cut(series, "{"); strings.Contains(expression, name) && c.minute <= 20 {
			all[series] = values
		}
	}

	for pattern, values := range c.changed {
		matches, found := regexp.MustCompile(pattern), false
		for series := range cluster {
			if matches.MatchString(series) {
				all[series], found = values, true
			}
		}
		if !found {
			t.Errorf("%s: the cluster exports no series that matches %s", c.story, pattern)
		}
	}
	maps.Copy(all, c.added)

	input := []map[string]string{}
	for series, values := range all {
		input = append(input, map[string]string{"series": series, "values": values})
	}

	return map[string]any{"name": c.story, "interval": "1m", "input_series": input,
		"promql_expr_test": []map[string]any{{
			"expr":        fmt.Sprintf(`count(ALERTS{alertname=%q,alertstate="firing"}) or vector(0) # %s`, c.alert, c.story),
			"eval_time":   fmt.Sprintf("%dm", c.minute),
			"exp_samples": []map[string]any{{"labels": "{}", "value": c.firing}},
		}}}
}

// readAlerts returns the path of the alert rules, and their expressions by name.
func readAlerts(t *testing.T) (string, map[string]string) {
	path, err := filepath.Abs(filepath.Join(deployDir, "prometheus", "alerts.yaml"))
	succeed(t, err)
	text, err := os.ReadFile(path)
	succeed(t, err)

	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	if err = yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}

	expressions := map[string]string{}
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			expressions[rule.Alert] = rule.Expr
		}
	}

	return path, expressions
}

// TestAlerts has Prometheus evaluate every alert against its outage, starting from the series of a real cluster.
func TestAlerts(t *testing.T) {
	t.Parallel()

	rules, expressions := readAlerts(t)
	for alert := range expressions {
		if !slices.ContainsFunc(alertCases, func(c alertCase) bool { return c.alert == alert && c.firing > 0 }) {
			t.Errorf("no case makes %s fire", alert)
		}
	}

	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool (Debian's package prometheus) is not installed")
	}

	const unhealthy = `^tandem_(node_lacks|shards_under_replicated|disk_state.*"slow").* [^0]|^tandem_links_up.* 0`

	c, _ := startObserved(t, 5)
	healthy := awaitSeries(c, 0, unhealthy, 0)
	tests := []map[string]any{}
	for _, one := range alertCases {
		tests = append(tests, promtoolCase(t, one, expressions[one.alert], healthy))
	}

	// Kill two neighbours, which share five shards. The test input has no earlier samples from them, so the alert must
	// fire on the series of the three surviving nodes alone.
	c.kill(0)
	c.kill(1)
	outage := awaitSeries(c, 2, `^tandem_shard_serving.*shard="(0|5|10|15|20)".* 0`, 3*5)
	lost := alertCase{alert: "TandemShardNotServed", story: "two neighbours were killed", minute: 2, firing: 5}
	// Keep only the five shards that the killed nodes share; the others may still be changing leader.
	maps.DeleteFunc(outage, func(series, _ string) bool {
		return !regexp.MustCompile(`shard="(0|5|10|15|20)"`).MatchString(series)
	})
	tests = append(tests, promtoolCase(t, lost, expressions[lost.alert], outage))

	text, err := yaml.Marshal(map[string]any{"rule_files": []string{rules}, "evaluation_interval": "1m", "tests": tests})
	succeed(t, err)
	file := filepath.Join(t.TempDir(), "tests.yaml")
	if err = os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}

	if out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// awaitSeries scrapes a cluster until exactly want series match pattern. Each series is matched as "series values".
func awaitSeries(c *testCluster, firstNode int, pattern string, want int) seriesValues {
	c.t.Helper()

	matches := regexp.MustCompile(pattern)
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		all, found := scrapeCluster(c, firstNode), []string{}
		for series, values := range all {
			if matches.MatchString(series + " " + values) {
				found = append(found, series)
			}
		}

		if len(found) == want {
			return all
		}
		if time.Now().After(end) {
			c.t.Fatalf("%s: got matches %v, want %d series", pattern, found, want)
		}
	}
}
