package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/node/nodetest"
)

// TestCertificateRolesAreEnforced, in package node, checks that each row names the right role.
func TestEveryCommandSaysWhoMayRunItAndWhen(t *testing.T) {
	for _, c := range commands {
		if c.who < anyRole || c.who > gatewayRole {
			t.Errorf("%s does not say who may run it", c.name)
		}
		if c.when != always && c.when != onceStarted {
			t.Errorf("%s does not say whether it works before start-up", c.name)
		}
		if (c.tool != "") != (c.who == gatewayRole) {
			t.Errorf("%s must name a tool if, and only if, it is for gateways alone", c.name)
		}
		if found, _, response := lookUp(c.usage); response != nil || found.help != c.help {
			t.Errorf("the usage %q does not lead to the row of %s", c.usage, c.name)
		}
	}
}

func TestCommandWithoutAccessRefusesEverybody(t *testing.T) {
	for _, isGateway := range []bool{false, true} {
		got := checkRequest(nodetest.Unopened(0), command{name: "FLUSH", when: always}, nil, isGateway)
		if got != (ErrorResponse{Error: "nobody may run FLUSH"}) {
			t.Errorf("gateway %v: got %v, want a refusal", isGateway, got)
		}
	}
}

// Any other command would wait for a loop that is not running yet.
func TestCommandsThatWorkBeforeStartUp(t *testing.T) {
	early := []string{"PING", "READY", "STATUS", "SHARDS", "REPAIR", "CONNS", "INIT", "MOVES"}
	wiring := nodetest.Unopened(0)

	for _, c := range commands {
		got := checkRequest(wiring, c, make([]string, max(0, c.args)), false)
		if slices.Contains(early, c.name) {
			if got != nil {
				t.Errorf("%s: got %v, want no error", c.name, got)
			}
		} else if !strings.Contains(fmt.Sprint(got), "not opened its data") {
			t.Errorf("%s: got %v, want an error that the node has not started", c.name, got)
		}
	}
}

func TestErrorsListTheCommands(t *testing.T) {
	for text, want := range map[string]ErrorResponse{
		"private": {`PRIVATE needs an action, found ""`, "PRIVATE LIST, PRIVATE ADD key or PRIVATE REMOVE key"},
		"INDEX a b": {`INDEX needs an action, found "a b"`,
			"INDEX LIST, INDEX SAMPLE, INDEX ESTIMATE name, INDEX CREATE name or INDEX DROP name"},
		"flush": {`unknown command "flush"`, "one of PING, READY, STATUS, SHARDS, REPAIR, CONNS, VIEW, WATCH, GET, COUNT, " +
			"LIST, WAL, DIGEST, VERIFY, PURGE, INIT, NODES, OBSTACLES, MOVES, CHANGE, REJOIN, FORGET, ALONE, COPIES, JUDGE, PROMOTE, REVIVE, INDEX, UNIQUE, " +
			"PRIVATE, TOKENS, HELP"},
		"COUNT": {"a certificate of the role gateway does not allow COUNT", "PING, READY, STATUS, SHARDS, REPAIR, PURGE, " +
			"INIT, NODES, OBSTACLES, MOVES, CHANGE, REJOIN, FORGET, ALONE, COPIES, PROMOTE, REVIVE, INDEX, UNIQUE, PRIVATE or TOKENS, or a certificate of the " +
			"role debug"},
	} {
		c, args, got := lookUp(text)
		if got == nil {
			got = checkRequest(nodetest.Unopened(0), c, args, true)
		}
		if got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
