package main

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli"
	"tandem/internal/proc"
	"tandem/wire/api"
	"tandem/wire/certs"
)

// "tandem status" reports what the settings leave unprotected.
func TestExposure(t *testing.T) {
	for _, c := range []struct {
		config config
		words  []string
	}{
		{config{Listen: "127.0.0.1:8080", Tokens: "t"}, nil},
		{config{Listen: "0.0.0.0:8080", JWTKeys: "k"}, []string{"not encrypted", "--https-cert"}},
		{config{Listen: "0.0.0.0:8080", Tokens: "t", Settings: certs.Settings{InsecureListen: true}}, []string{"not encrypted"}},
		{config{Listen: "0.0.0.0:8080", Tokens: "t", HTTPSCert: "c"}, nil},
		{config{Listen: "0.0.0.0:8080", Tokens: "t", Settings: certs.Settings{Insecure: true}}, nil},
		{config{Listen: "0.0.0.0:8080", Settings: certs.Settings{InsecureListen: true}}, nil},
	} {
		open, text := exposure(c.config), strings.Builder{}
		if (open == "") != (c.words == nil) {
			t.Errorf("%+v: %q", c.config, open)
			continue
		}
		cli.PrintStatus(&text, api.Overview{Exposures: []string{"this gateway: " + open}})
		for _, w := range c.words {
			if !strings.Contains(strings.ReplaceAll(text.String(), "\n ", ""), w) {
				t.Errorf("%+v: no %q in %s", c.config, w, text.String())
			}
		}
	}
}

func TestSettings(t *testing.T) {
	good := config{Listen: "127.0.0.1:8080", Nodes: "a=h:1,b=h:2,c=h:3", Shards: 24, Cluster: "test", Links: 2, MaxConnections: 1, Lists: 1, Scans: 1, ScanDeadline: time.Second,
		Deadline: 2 * time.Millisecond, AttemptTimeout: time.Millisecond, NodeTimeout: time.Millisecond, BufferedMB: 24, SlowKB: 1}
	if members, layout, err := check(good); err != nil || len(members) != 3 || layout.Nodes != 3 ||
		members[2] != (proc.Member{Name: "c", Address: "h:3"}) {
		t.Errorf("%v %v %v", members, layout, err)
	}
	for nodes, want := range map[string]string{"": "name=host:port", "a=h:1,b=h:2": "at least 3",
		"a=h:1,b=h:2,c": "name=host:port", "a=h:1,b=h:2,=h:3": "letters",
		"a=h:1,b=h:2,a=h:3": "repeats", "a=h:1,b=h:2,c=h:1": "repeats", "a=h,b=h:2,c=h:3": "name=host:port",
		"a=h:0,b=h:2,c=h:3":   "ports from 1",
		"a b=h:1,b=h:2,c=h:3": "letters"} {
		c := good
		c.Nodes = nodes
		if _, _, err := check(c); !errors.Is(err, proc.ErrSettings) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, expected %q", nodes, err, want)
		}
	}
	for want, change := range map[string]func(*config){
		"shards":            func(c *config) { c.Shards = 2 },
		"--links":           func(c *config) { c.Links = 65 },
		"found 0s":          func(c *config) { c.AttemptTimeout = 0 },
		"--attempt-timeout": func(c *config) { c.AttemptTimeout = c.Deadline + 1 },
		"--node-timeout":    func(c *config) { c.NodeTimeout = time.Hour },
		"--cluster":         func(c *config) { c.Cluster = "" },
		"--incarnation":     func(c *config) { c.Incarnation = "db-0" },
		// With a longer deadline, nodes may have forgotten the id of a retried write.
		"--deadline":               func(c *config) { c.Deadline = 9*time.Second + 1 },
		"--buffered-mb":            func(c *config) { c.BufferedMB = minBufferedMB - 1 },
		"--deadline: ":             func(c *config) { c.Deadline = -1 },
		"--lists: expected 1 to ":  func(c *config) { c.Lists = 0 },
		"--slow-kb: expected":      func(c *config) { c.SlowKB = 0 },
		"--slow-request: expected": func(c *config) { c.SlowRequest = -1 },
	} {
		c := good
		change(&c)
		if _, _, err := check(c); !errors.Is(err, proc.ErrSettings) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, expected %q", err, want)
		}
	}
	good.Deadline = 9 * time.Second
	if _, _, err := check(good); err != nil {
		t.Error(err)
	}
}

func TestOnlyTheDefaultDeadlineIsPatient(t *testing.T) {
	const ms = time.Millisecond
	for flag, want := range map[time.Duration][3]time.Duration{
		0:         {240 * ms, 5000 * ms, 9000 * ms},
		240 * ms:  {240 * ms, 240 * ms, 240 * ms},
		5000 * ms: {5000 * ms, 5000 * ms, 5000 * ms},
	} {
		service, nodes := restConfigOf(config{Deadline: flag}), routerConfigOf(config{Deadline: flag}, false)
		got := [3]time.Duration{service.Deadline, nodes.Deadline, service.Deadline + service.ListPatience}
		if got != want {
			t.Errorf("--deadline %v: got %v under overload, for a user and for a list; want %v", flag, got, want)
		}
		if grows := nodes.MaxTry > 0; grows != (flag == 0) {
			t.Errorf("--deadline %v: attempts grow up to %v", flag, nodes.MaxTry)
		}
	}
}

func TestVersion(t *testing.T) {
	out, wrong, codes := bytes.Buffer{}, bytes.Buffer{}, []int{}
	parser, err := kong.New(&config{}, parserOptions(&out, &wrong, func(code int) { codes = append(codes, code) })...)
	if err != nil {
		t.Fatal(err)
	}
	_, err = parser.Parse([]string{"--version"})
	if want := "gateway " + proc.Build() + "\n"; err != nil || out.String() != want || wrong.Len() > 0 ||
		!slices.Equal(codes, []int{0}) {
		t.Errorf("%q, expected %q; %q, %v, %v", out.String(), want, wrong.String(), codes, err)
	}
}

func TestMalformedOrigins(t *testing.T) {
	for _, origin := range []string{"app.example", "https://app.example/", "null", "https://"} {
		c := config{Listen: "127.0.0.1:8080", Cluster: "tandem", Shards: 24, Links: 2, MaxConnections: 100, Lists: 32, Scans: 1, ScanDeadline: time.Second, BufferedMB: 64, SlowKB: 1024}
		c.Nodes, c.Deadline, c.AttemptTimeout, c.NodeTimeout, c.CorsOrigins = "a=x:1,b=x:2,c=x:3", minTime, minTime, minTime, []string{origin}
		if _, _, err := check(c); err == nil || !strings.Contains(err.Error(), "--cors-origins") {
			t.Errorf("%q: %v", origin, err)
		}
	}
}

func TestTrustedProxies(t *testing.T) {
	for value, valid := range map[string]bool{"10.0.0.0/8, ::1": true, "": true, "10.0.0.0/8,proxy.example": false} {
		var c config
		parser := kong.Must(&c, parserOptions(t.Output(), t.Output(), func(int) {})...)
		if _, err := parser.Parse([]string{"--nodes=a=x:1,b=x:2,c=x:3", "--trusted-proxies=" + value}); err != nil {
			t.Fatal(err)
		}

		_, _, err := check(c)
		isNamed := errors.Is(err, proc.ErrSettings) && strings.Contains(err.Error(), "--trusted-proxies")
		if valid && err != nil || !valid && !isNamed {
			t.Errorf("%q: %v", value, err)
		}
	}
}

// docker-compose sets TANDEM_AGGREGATORS to "" if there are none.
func TestAggregatorsAreChecked(t *testing.T) {
	for list, want := range map[string]string{"": "", "a:1,[::1]:2": "", "a": "host:port", "http://a:1": "host:port",
		"aggregator-0=a:1": "host:port", "a:1,,b:1": "host:port", "a:1,a:1": "twice"} {
		t.Setenv("TANDEM_AGGREGATORS", list)

		var c config
		parser := kong.Must(&c, parserOptions(new(bytes.Buffer), new(bytes.Buffer), func(int) {})...)
		_, err := parser.Parse([]string{"--nodes", "a=h:1,b=h:2,c=h:3"})
		if err == nil {
			_, _, err = check(c)
		}

		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) ||
			(list == "") != (len(c.Aggregators) == 0) {
			t.Errorf("%q: got %q and error %v, want %q", list, c.Aggregators, err, want)
		}
	}
}
