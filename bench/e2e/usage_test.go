package e2e

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/internal/slow"
)

// Invalid settings are rejected with their name and what is expected, before anything else happens: bench neither
// starts a cluster nor waits for a target.
func TestInvalidSettingsAreRejectedByName(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	succeed(t, os.WriteFile(file, nil, 0o644))
	odd, twice := filepath.Join(dir, "odd.json"), filepath.Join(dir, "twice.json")
	err := cmp.Or(os.WriteFile(odd, []byte(`{"colour":"red"}`), 0o644),
		os.WriteFile(twice, []byte(`{"email":"name"}`), 0o644))
	succeed(t, err)
	out := filepath.Join(dir, "out")
	cases := []struct {
		args string
		want []string
	}{
		{"run --target :8080", []string{"--target", "http://host:port"}},
		{"run --target http:/localhost", []string{"--target", "http://host:port"}},
		{"run --header nonsense", []string{"--header", "Name: value"}},
		{"run --header a=b:c", []string{"--header", "Name: value"}},
		{"run --token x --header authorization:y", []string{"--token", "--header"}},
		{"run --ca " + file, []string{"--ca", file, "PEM"}},
		{"run --fields " + file, []string{"--fields", file, "JSON"}},
		{"run --fields " + odd, []string{"--fields", "colour", "email"}},
		{"run --fields " + twice, []string{"--fields", "name of its own"}},
		{"run --without x", []string{"--without", "etag", `"x"`}},
		{"run --assert fast", []string{"--assert", `"fast"`, "get.p99<20ms"}},
		{"run --assert p99<20", []string{"--assert", "p99<20", "20ms"}},
		{"run --assert p101<20ms", []string{"--assert", "p101", "100"}},
		{"run --assert put.p99<20ms", []string{"--assert", "put"}},
		{"run --assert errors<1", []string{"--assert", "errors<1", "0.1%"}},
		{"run --assert rate>5ms", []string{"--assert", "rate>5ms", "500"}},
		{"run --rate max --assert p99<20ms", []string{"--rate max", "--assert"}},
		{"run --junit /proc/x/y.xml", []string{"--junit", "/proc/x"}},
		{"run --cluster --without etag", []string{"--cluster", "--without"}},
		{"run --target ftp://127.0.0.1:8080", []string{"--target", `"ftp"`}},
		{"run --target http://", []string{"--target", "no host"}},
		{"run --target http://:8080", []string{"--target", "no host"}},
		{"run --target http://127.0.0.1:0", []string{"--target", "65535"}},
		{"run --target http://127.0.0.1:", []string{"--target", "65535"}},
		{"run --target http://127.0.0.1:99999", []string{"--target", "65535"}},
		{"run --target http://127.0.0.1:x", []string{"--target", "http://host:port"}},
		{"run --target http://127.0.0.1:8080/api/user", []string{"--target", "/api/user"}},
		{"run --target http://127.0.0.1:8080/?a=b", []string{"--target", "query"}},
		{"fill --target :8080", []string{"--target"}},
		{"space --target :8080", []string{"--target"}},
		{"run --rate 0", []string{"--rate"}},
		{"run --rate=-1", []string{"--rate"}},
		{"run --rate 1e12", []string{"--rate", "1000000"}},
		{"run --rate NaN", []string{"--rate"}},
		{"run --rate often", []string{"--rate", "often"}},
		{"run --duration 0s", []string{"--duration"}},
		{"run --duration=-1s", []string{"--duration"}},
		{"run --duration 100000h", []string{"--duration", "720h"}},
		{"run --records 0", []string{"--records"}},
		{"run --records=-1", []string{"--records"}},
		{"run --records 1000000000000", []string{"--records"}},
		{"run --rate 1000000 --duration 700h", []string{"GiB", "--no-check"}},
		{"run --connections=-1", []string{"--connections"}},
		{"run --connections 1000000000", []string{"--connections", "ulimit -n"}},
		{"run --size=-1", []string{"--size"}},
		{"run --size 1000000000", []string{"--size"}},
		{"run --timeout 0s", []string{"--timeout"}},
		{"run --budget 0s", []string{"--budget"}},
		{"run --budget 20s", []string{"--budget", "--timeout"}},
		{"run --settle=-1s", []string{"--settle"}},
		{"run --check-timeout 0s", []string{"--check-timeout"}},
		{"run --max-stall=-1s", []string{"--max-stall"}},
		{"run --mix z", []string{"--mix", "crud"}},
		{"run --keys z", []string{"--keys", "zipfian"}},
		{"run --phases rnu", []string{"--phases"}},
		{"run --out " + file, []string{"--out", file}},
		{"run --out " + file + "/below", []string{"--out", file}},
		{"run --out /proc/bench", []string{"--out", "/proc/bench"}},
		{"chaos --out " + file, []string{"--out", file}},
		{"run --probe /proc", []string{"--probe"}},
		{"run --cluster --fault nonsense", []string{"nonsense", "expected kill"}},
		{"run --cluster --fault kill_db-1_at_2m", []string{"after the end"}},
		{"run --cluster --fault random_at_2m", []string{"after the end"}},
		{"run --cluster --fault random_every_1ns", []string{"at least 40ms"}},
		{"run --cluster --fault kill_db-7_at_1s", []string{"db-7", "db-2"}},
		{"run --cluster --fault cut_db-0_from_db-7_at_1s", []string{"db-7", "peers"}},
		{"run --cluster --fault cut_db-0_from_db-0_at_1s", []string{"another node"}},
		{"run --fault kill_db-1_at_1s", []string{"--cluster", "--fault-command"}},
		{"run --fault kill_db-1_at_1s --fault-command explode=x", []string{"--fault-command", "explode"}},
		{"run --fault-command kill=x", []string{"--fault-command", "--fault"}},
		{"run --cluster --target http://127.0.0.1:8080", []string{"--cluster", "--target"}},
		{"run --cluster --phases run --users-seed 3", []string{"--cluster", "--phases"}},
		{"run --cluster --shared", []string{"--cluster", "--shared"}},
		{"run --nodes 5", []string{"--nodes", "--cluster"}},
		{"run --bin /bin", []string{"--bin", "--cluster"}},
		{"run --cluster --nodes 2", []string{"--nodes", "at least 3"}},
		{"run --cluster --nodes 1000000000", []string{"--nodes"}},
		{"run --rate max --fault kill_db-1_at_1s --cluster", []string{"--rate max"}},
		{"run --compare " + file, []string{file}},
		{"compare http://127.0.0.1:1 :1", []string{"URL2", `":1"`}},
		{"compare http://127.0.0.1:1 http://127.0.0.1:2 --rounds 0", []string{"--rounds"}},
		{"compare http://127.0.0.1:1 http://127.0.0.1:2 --duration 1ms", []string{"--duration"}},
		{"compare http://127.0.0.1:1 http://127.0.0.1:2 --second-without x", []string{"--without"}},
		{"chaos --rate NaN", []string{"--rate"}},
		{"chaos --rate 0", []string{"--rate"}},
		{"chaos --each 0", []string{"--each"}},
		{"chaos --round 0", []string{"--round"}},
		{"chaos --kinds nap", []string{"--kinds", "nap"}},
		{"chaos --sync-timeout 0s", []string{"--sync-timeout"}},
		{"chaos --nodes 1", []string{"--nodes"}},
		{"chaos --connections 1000000000", []string{"--connections"}},
		{"overload --connections 8,4", []string{"--connections", "ascending"}},
		{"overload --connections 256,1000000000", []string{"--connections", "ulimit -n"}},
		{"overload --open-connections 1000000000", []string{"--open-connections", "ulimit -n"}},
		{"overload --target https://127.0.0.1:1", []string{"--target", "TLS"}},
		{"overload --target http://127.0.0.1:1 --nodes 3", []string{"--target", "--nodes"}},
		{"overload --rate NaN", []string{"--rate"}},
		{"overload --duration 0s", []string{"--duration"}},
		{"upgrade", []string{"--from"}},
		{"upgrade --from " + dir, []string{"--from", "node and gateway"}},
		{"upgrade --from " + binaries + " --bin " + dir, []string{"--bin", "node and gateway"}},
		{"upgrade --from " + dir + " --rate 0", []string{"--rate"}},
		{"upgrade --from " + dir + " --nodes 2", []string{"--nodes"}},
		{"upgrade --from " + dir + " --soak=-1s", []string{"--soak"}},
		{"fill --users 0", []string{"--users"}},
		{"fill --connections 0", []string{"--connections"}},
		{"fill --connections 1000000000", []string{"--connections"}},
		{"space --users 10 --target http://127.0.0.1:8080", []string{"--users", "--target"}},
		{"space --dir " + dir, []string{"--dir", dir}},
		{"micro --nodes 2", []string{"--nodes"}},
		{"micro --operations 0", []string{"--operations"}},
		{"verify --nodes x", []string{"--nodes"}},
		{"verify --nodes x=127.0.0.1:99999", []string{"--nodes"}},
		{"verify --wait=-1s", []string{"--wait"}},
		{"dance", []string{"dance"}},
	}
	for _, c := range cases {
		args := strings.Fields(c.args)
		for i := range args {
			if i > 0 && args[i-1] == "--fault" {
				args[i] = strings.ReplaceAll(args[i], "_", " ")
			}
		}
		if !strings.Contains(c.args, "--out") && (args[0] == "run" || args[0] == "chaos") {
			args = append(args, "--out", out)
		}
		code, text := runBench(t, args...)
		if code != check.ExitUsage {
			t.Errorf("%s: got exit code %d, want ExitUsage: %s", c.args, code, text)
		}
		last := text[strings.LastIndex(strings.TrimSpace(text), "\n")+1:]
		for _, want := range c.want {
			if !strings.Contains(last, want) {
				t.Errorf("%s: want %q in the error %q", c.args, want, last)
			}
		}
	}
	if _, err := os.Stat(filepath.Join(out, "cluster")); err == nil {
		t.Error("a cluster was created although the settings are invalid")
	}
}

// An unresponsive target is retried for the duration of --settle, and bench reports that immediately.
func TestUnresponsiveTargetIsReportedImmediately(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	args := []string{"run", "--target", "http://127.0.0.1:1", "--settle", "1200ms", "--out", t.TempDir()}
	code, text := runBench(t, args...)
	first, rest, _ := strings.Cut(text, "\n")
	if code != check.ExitUsage || !strings.Contains(first, "no valid response from http://127.0.0.1:1 (dial: ") ||
		!strings.Contains(first, "retrying for 1s (--settle)") || strings.Contains(rest, "retrying") {
		t.Errorf("got exit code %d, want ExitUsage and one notice of the retries, on the first line: %s", code, text)
	}
}
