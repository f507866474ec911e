package admin

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/node/watch"
)

// maxLine is the longest line of text in bytes.
const maxLine = 1024

// anyArgs is for a command that looks at its arguments itself.
const anyArgs = -1

// command is a line of text that a node answers: what it takes, what it says, and what makes its response.
type command struct {
	usage, help string
	args        int
	long        bool // its response may be long: few of these are made at a time, and kept until they are read
	health      bool // it says how this node is, and nothing of users: gateways may ask it, too
	run         func(wiring *bus.Wiring, args []string) any
}

// commands are all lines that a node answers; all but PURGE only read. The table never changes.
var commands = map[string]command{
	"PING":  {"PING", "PONG once this node serves", 0, false, true, linePing},
	"READY": {"READY", "readiness, and any failing checks", 0, false, true, lineReady},
	"STATUS": {"STATUS", "this node: store, readiness, Raft, connections, what it has served (SHARDS has the replicas)",
		0, false, true, lineStatus},
	"VIEW":   {"VIEW", "leader and backup of every shard", 0, true, false, lineView},
	"SHARDS": {"SHARDS", "the replicas held here: role, position, users", 0, true, true, lineShards},
	"GET":    {"GET id", "a user, from the local replica", 1, false, false, lineGet},
	"COUNT":  {"COUNT", "the users of the shards held here", 0, false, false, lineCount},
	"LIST":   {"LIST offset limit", "users of the shards led here, in the global order", 2, true, false, lineList},
	"REPAIR": {"REPAIR", "the backups that this node is repairing: writes to go, rate, time left", 0, true, true,
		lineRepair},
	"WAL":    {"WAL shard lsn n", "n entries of a shard's WAL from an LSN on", 3, true, false, lineLog},
	"CONNS":  {"CONNS", "the open connections", 0, true, false, lineConns},
	"DIGEST": {"DIGEST shard", "count, position and hash of all records of a shard", 1, true, false, lineDigest},
	"PURGE": {"PURGE id", "removes deleted users from this node's files; repeat the id to see progress",
		1, false, false, linePurge},
	"WATCH": {WatchUsage, "streams events, one per line: views, repairs, health and optionally writes",
		anyArgs, false, false, lineWatch},
}

// ErrorResponse is the response to a line that could not be answered.
type ErrorResponse struct {
	Error    string `json:"error"`
	Expected string `json:"expected,omitempty"`
}

// Serve responds to the commands on a text connection, with one JSON line each, until the client has sent all.
// isGateway limits the client to health commands and PURGE.
func Serve(wiring *bus.Wiring, raw net.Conn, in *bufio.Reader, isGateway bool) {
	wiring.ConnEvents <- bus.ConnEvent{Raw: raw,
		Info: bus.ConnInfo{Remote: raw.RemoteAddr().String(), Protocol: "lines", Caller: ""}}
	for {
		_ = raw.SetReadDeadline(time.Now().Add(bus.IdleTimeout))
		line, err := in.ReadSlice('\n')
		wiring = bus.CurrentWiring(wiring.Current) // the node may have opened its data since the last line
		text := strings.TrimSpace(string(line))
		var response any
		held := false // a slot among those whose answers may be long
		switch {
		case err == bufio.ErrBufferFull || len(text) > maxLine:
			response = ErrorResponse{fmt.Sprintf("a line of more than %d bytes", maxLine), "one command a line; HELP lists them"}
			err = io.EOF
		case isHTTP(text):
			_, _ = io.WriteString(raw, httpResponse(wiring.Config.Name))
			return
		case text != "":
			response, held = execute(wiring, text, isGateway)
		}
		if o, restricted := response.(watch.Subscriber); restricted {
			_ = streamEvents(&wiring.Events, raw, o) // it ends with its connection
			return
		}
		var badWrite error
		if response != nil {
			_ = raw.SetWriteDeadline(time.Now().Add(bus.WriteStallTimeout))
			badWrite = json.NewEncoder(raw).Encode(response)
		}
		if held {
			<-wiring.LongResponses
		}
		if err != nil || badWrite != nil {
			return
		}
	}
}

// execute runs one line; a gateway (restricted) may only ask for health, and purge. held tells that its response has one of the
// slots for long ones, to be given back when it is written.
func execute(wiring *bus.Wiring, text string, restricted bool) (response any, held bool) {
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
		return ErrorResponse{fmt.Sprintf("unknown command %q", words[0]),
			"one of PING, READY, STATUS, VIEW, SHARDS, GET, COUNT, LIST, WAL, REPAIR, CONNS, DIGEST, WATCH, PURGE, HELP"}, false
	case name == "PURGE" && wiring.Certs.On() && !restricted:
		return ErrorResponse{"only a certificate of the role gateway allows PURGE", "the command gateway purge"}, false
	case restricted && !c.health && name != "PURGE":
		return ErrorResponse{"a certificate of the role gateway does not allow " + name,
			"PING, READY, STATUS, SHARDS, REPAIR or PURGE, " +
				"or a certificate of the role debug"}, false
	case c.args != anyArgs && len(args) != c.args:
		return ErrorResponse{fmt.Sprintf("%s takes %s, found %d", name, countArguments(c.args), len(args)), c.usage}, false
	case !wiring.Started && !c.health && name != "CONNS": // there is nothing yet that it could be asked of
		return ErrorResponse{Error: "this node has not opened its data yet, or waits for the other nodes of a new cluster"}, false
	case !c.long:
		return c.run(wiring, args), false
	}
	late := time.NewTimer(bus.WriteStallTimeout)
	defer late.Stop()
	select {
	case wiring.LongResponses <- struct{}{}:
		return c.run(wiring, args), true
	case <-late.C:
		return ErrorResponse{fmt.Sprintf("%d long responses are already in progress", cap(wiring.LongResponses)),
			"a later retry"}, false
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

func httpResponse(name string) string {
	body := fmt.Sprintf(`{"title":"Not REST","status":400,"detail":"this is the wire port of node %s; REST is served by the gateway, by default on port 8080"}`+"\n", name)
	return "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\nConnection: close\r\nContent-Length: " + strconv.Itoa(len(body)) + "\r\n\r\n" + body
}

// Line is a fault as a line of text has it.
func (f ErrorResponse) Line() string {
	text, _ := json.Marshal(f) // it has two strings
	return string(text)
}
