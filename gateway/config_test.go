package main

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"tandem/gateway/api"
	"tandem/gateway/cli"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// What strangers could do to a gateway depends on its settings, and `gateway status` says it.
func TestWhatStrangersCouldDo(t *testing.T) {
	for _, c := range []struct {
		config config
		words  []string
	}{
		{config{Listen: "127.0.0.1:8080"}, nil},
		{config{Listen: "0.0.0.0:8080"}, []string{"reads and writes", "--tokens and --https-cert"}},
		{config{Listen: "0.0.0.0:8080", HTTPSCert: "c"}, []string{"reads and writes", "Give it --tokens, or"}},
		{config{Listen: "0.0.0.0:8080", JWTKeys: "k"}, []string{"read on the way", "--https-cert"}},
		{config{Listen: "0.0.0.0:8080", Tokens: "t", HTTPSCert: "c"}, nil},
		{config{Listen: "0.0.0.0:8080", Settings: certs.Settings{Insecure: true}}, nil},
	} {
		open, text := openTo(c.config), strings.Builder{}
		if (open == "") != (c.words == nil) {
			t.Errorf("%+v: %q", c.config, open)
			continue
		}
		cli.PrintStatus(&text, api.Overview{Exposures: []string{"this gateway: " + open}})
		for _, w := range c.words {
			if !strings.Contains(text.String(), w) {
				t.Errorf("%+v: no %q in %s", c.config, w, text.String())
			}
		}
	}
}

func TestSettings(t *testing.T) {
	good := config{Nodes: "a=h:1,b=h:2,c=h:3", Shards: 24, Cluster: "test", Links: 2, MaxConnections: 1, Lists: 1,
		Deadline: 2 * time.Millisecond, Try: time.Millisecond, Silence: time.Millisecond, UnreadMB: 24, SlowKB: 1}
	if members, layout, err := check(good); err != nil || len(members) != 3 || layout.Nodes != 3 ||
		members[2] != (proc.Member{Name: "c", Address: "h:3"}) {
		t.Errorf("%v %v %v", members, layout, err)
	}
	for nodes, says := range map[string]string{"": "name=host:port", "a=h:1,b=h:2": "at least 3",
		"a=h:1,b=h:2,c": "name=host:port", "a=h:1,b=h:2,=h:3": "letters",
		"a=h:1,b=h:2,a=h:3": "repeats", "a=h:1,b=h:2,c=h:1": "repeats", "a=h,b=h:2,c=h:3": "name=host:port",
		"a=h:0,b=h:2,c=h:3":   "ports from 1",
		"a b=h:1,b=h:2,c=h:3": "letters"} {
		c := good
		c.Nodes = nodes
		if _, _, err := check(c); !errors.Is(err, errConfig) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, expected %q", nodes, err, says)
		}
	}
	for says, change := range map[string]func(*config){
		"shards":        func(c *config) { c.Shards = 2 },
		"--links":       func(c *config) { c.Links = 65 },
		"found 0s":      func(c *config) { c.Try = 0 },
		"--try":         func(c *config) { c.Try = c.Deadline + 1 },
		"--silence":     func(c *config) { c.Silence = time.Hour },
		"--cluster":     func(c *config) { c.Cluster = "" },
		"--incarnation": func(c *config) { c.Incarnation = "db-0" },
		// above it nodes may have forgotten the request id of a write that is tried again
		"--deadline":               func(c *config) { c.Deadline = 9*time.Second + 1 },
		"--unread-mb":              func(c *config) { c.UnreadMB = minUnreadMB - 1 },
		"--deadline: ":             func(c *config) { c.Deadline = 0 },
		"--lists: expected 1 to ":  func(c *config) { c.Lists = 0 },
		"--slow-kb: expected":      func(c *config) { c.SlowKB = 0 },
		"--slow-request: expected": func(c *config) { c.SlowRequest = -1 },
	} {
		c := good
		change(&c)
		if _, _, err := check(c); !errors.Is(err, errConfig) || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, expected %q", err, says)
		}
	}
	good.Deadline = 9 * time.Second
	if _, _, err := check(good); err != nil {
		t.Error(err)
	}
}

// TestVersion: the program says which one it is, as its greeting does, and ends.
func TestVersion(t *testing.T) {
	out, wrong, codes := bytes.Buffer{}, bytes.Buffer{}, []int{}
	parser, err := kong.New(&config{}, flags(&out, &wrong, func(code int) { codes = append(codes, code) })...)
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
		c := config{Cluster: "tandem", Shards: 24, Links: 2, MaxConnections: 100, Lists: 32, UnreadMB: 64, SlowKB: 1024}
		c.Nodes, c.Deadline, c.Try, c.Silence, c.CorsOrigins = "a=x:1,b=x:2,c=x:3", minTime, minTime, minTime, []string{origin}
		if _, _, err := check(c); err == nil || !strings.Contains(err.Error(), "--cors-origins") {
			t.Errorf("%q: %v", origin, err)
		}
	}
}
