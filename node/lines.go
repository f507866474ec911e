package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// maxLine is the longest line of text in bytes.
const maxLine = 1024

// anyArgs is for a command that looks at its arguments itself.
const anyArgs = -1

// command is a line of text that a node answers: what it takes, what it says, and what makes its answer.
type command struct {
	usage, help string
	args        int
	long        bool // its answer may be long: few of these are made at a time, and kept until they are read
	health      bool // it says how this node is, and nothing of users: gateways may ask it, too
	run         func(wiring *wiring, args []string) any
}

// commands are all lines that a node answers; all but PURGE only read. The table never changes.
var commands = map[string]command{
	"PING":  {"PING", "PONG once this node serves", 0, false, true, linePing},
	"READY": {"READY", "whether this node is ready, and what it lacks for it", 0, false, true, lineReady},
	"STATUS": {"STATUS", "this node: store, readiness, Raft, connections, what it has served (SHARDS has the replicas)",
		0, false, true, lineStatus},
	"VIEW":   {"VIEW", "leader and backup of every shard", 0, true, false, lineView},
	"SHARDS": {"SHARDS", "the replicas held here: role, position, users", 0, true, true, lineShards},
	"GET":    {"GET id", "a user as the replica held here has it", 1, false, false, lineGet},
	"COUNT":  {"COUNT", "the users of the shards held here", 0, false, false, lineCount},
	"LIST":   {"LIST offset limit", "users of the shards led here, in the global order", 2, true, false, lineList},
	"REPAIR": {"REPAIR", "the backups that this node is repairing: writes to go, rate, time left", 0, true, true, lineRepair},
	"WAL":    {"WAL shard lsn n", "n entries of a shard's WAL from an LSN on", 3, true, false, lineLog},
	"CONNS":  {"CONNS", "the open connections", 0, true, false, lineConns},
	"DIGEST": {"DIGEST shard", "count, position and hash of all records of a shard", 1, true, false, lineDigest},
	"PURGE": {"PURGE id", "removes deleted users from this node's files; the same id again shows how far that is",
		1, false, false, linePurge},
	"WATCH": {watchUsage, "what happens from now on, a line each: views, repairs, health, and writes if asked for",
		anyArgs, false, false, lineWatch},
}

// fault is the answer to a line that could not be answered.
type fault struct {
	Error    string `json:"error"`
	Expected string `json:"expected,omitempty"`
}

// serveLines is the loop that answers a connection's lines of text, one JSON line each, until the client has sent all.
func serveLines(c accepted) accepted {
	if !c.letter {
		return c
	}
	c.over = true
	wiring, raw, in := c.wiring, c.raw, c.in
	wiring.ConnEvents <- connEvent{Raw: raw, Info: connInfo{raw.RemoteAddr().String(), "lines", ""}}
	for {
		_ = raw.SetReadDeadline(time.Now().Add(idleFor))
		line, err := in.ReadSlice('\n')
		wiring = currentWiring(wiring.Current) // the node may have opened its data since the last line
		text := strings.TrimSpace(string(line))
		var answer any
		held := false // a slot among those whose answers may be long
		switch {
		case err == bufio.ErrBufferFull || len(text) > maxLine:
			answer = fault{fmt.Sprintf("a line of more than %d bytes", maxLine), "one command a line; HELP lists them"}
			err = io.EOF
		case isHTTP(text):
			_, _ = io.WriteString(raw, httpAnswer(wiring.Config.Name))
			return c
		case text != "":
			answer, held = obey(wiring, text, c.watches)
		}
		if o, watches := answer.(onlooker); watches {
			_ = watch(&wiring.Events, raw, o) // it ends with its connection
			return c
		}
		var badWrite error
		if answer != nil {
			_ = raw.SetWriteDeadline(time.Now().Add(stallFor))
			badWrite = json.NewEncoder(raw).Encode(answer)
		}
		if held {
			<-wiring.Texts
		}
		if err != nil || badWrite != nil {
			return c
		}
	}
}

// obey runs one line; a gateway (watches) may only ask for health, and purge. held tells that its answer has one of the
// slots for long ones, to be given back when it is written.
func obey(wiring *wiring, text string, watches bool) (answer any, held bool) {
	words := strings.Fields(text)
	name, args := strings.ToUpper(words[0]), words[1:]
	if name == "HELP" {
		help := map[string]string{"HELP": "this list"}
		for _, c := range commands {
			help[c.usage] = c.help
		}
		return help, false
	}
	c, known := commands[name]
	switch {
	case !known:
		return fault{fmt.Sprintf("unknown command %q", words[0]),
			"one of PING, READY, STATUS, VIEW, SHARDS, GET, COUNT, LIST, WAL, REPAIR, CONNS, DIGEST, WATCH, PURGE, HELP"}, false
	case name == "PURGE" && wiring.Certs.On() && !watches:
		return fault{"only a certificate of the role gateway allows PURGE", "the command gateway purge"}, false
	case watches && !c.health && name != "PURGE":
		return fault{"a certificate of the role gateway does not allow " + name, "PING, READY, STATUS, SHARDS, REPAIR or PURGE, " +
			"or a certificate of the role debug"}, false
	case c.args != anyArgs && len(args) != c.args:
		return fault{fmt.Sprintf("%s takes %s, found %d", name, countArguments(c.args), len(args)), c.usage}, false
	case !wiring.Started && !c.health && name != "CONNS": // there is nothing yet that it could be asked of
		return fault{Error: "this node has not opened its data yet, or waits for the other nodes of a new cluster"}, false
	case !c.long:
		return c.run(wiring, args), false
	}
	late := time.NewTimer(stallFor)
	defer late.Stop()
	select {
	case wiring.Texts <- struct{}{}:
		return c.run(wiring, args), true
	case <-late.C:
		return fault{fmt.Sprintf("%d other answers are being made or wait to be read", cap(wiring.Texts)),
			"the same line again, later"}, false
	}
}

// countArguments is a number of arguments for people.
func countArguments(n int) string {
	if n == 1 {
		return "1 argument"
	}
	return strconv.Itoa(n) + " arguments"
}

// isHTTP tells a request line of HTTP, which has come to the wrong port.
func isHTTP(text string) bool {
	words := strings.Fields(text)
	return len(words) == 3 && strings.HasPrefix(words[2], "HTTP/")
}

func httpAnswer(name string) string {
	body := fmt.Sprintf(`{"title":"Not REST","status":400,"detail":"this is the wire port of node %s; REST is served by the gateway, by default on port 8080"}`+"\n", name)
	return "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\nConnection: close\r\nContent-Length: " + strconv.Itoa(len(body)) + "\r\n\r\n" + body
}
