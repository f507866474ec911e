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

	"tandem/internal/ndjson"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/index"
)

// maxLine is the max length of a command line in bytes.
const maxLine = 1024

// anyArgs, as the value of command.args, means that the handler checks the number of arguments itself.
const anyArgs = -1

// command describes a text command.
type command struct {
	usage, help string
	args        int  // number of arguments, or anyArgs
	long        bool // the response may be large, so it occupies a slot of Wiring.LongResponses until it is written
	// health is set for a read-only command that exposes no user data. Gateways may run such commands. These commands,
	// except NODES, COPIES, INDEX, UNIQUE and PRIVATE, also work before the node has started.
	health bool
	// tool is set if the command changes something. With TLS only gateways may run such a command, so tool names the
	// command line that an operator should use instead.
	tool string
	run  func(wiring *bus.Wiring, args []string) any
}

// commands are the text commands by name, except HELP. A name may have two words. The map is never modified.
var commands = map[string]command{
	"PING":  {usage: "PING", help: "responds PONG once this node is serving", health: true, run: handlePing},
	"READY": {usage: "READY", help: "readiness, and any failing checks", health: true, run: handleReady},
	"STATUS": {usage: "STATUS", help: "this node's store, readiness, Raft state, connections and request counts",
		health: true, run: handleStatus},
	"VIEW": {usage: "VIEW", help: "leader, backup and witness of every shard", long: true, run: handleView},
	"SHARDS": {usage: "SHARDS", help: "role, log position and user count of each local replica",
		long: true, health: true, run: handleShards},
	"GET":   {usage: "GET id", help: "a user, from the local replica", args: 1, run: handleGet},
	"COUNT": {usage: "COUNT", help: "number of users in the local replicas, by role", run: handleCount},
	"LIST": {usage: "LIST offset limit", help: "users of the shards that this node leads, in list order",
		args: 2, long: true, run: handleList},
	"REPAIR": {usage: "REPAIR", help: "the backups that this node is repairing: remaining writes, rate, time left",
		long: true, health: true, run: handleRepair},
	"WAL": {usage: "WAL shard lsn n", help: "n entries of a shard's WAL, starting at an LSN",
		args: 3, long: true, run: handleWAL},
	"CONNS": {usage: "CONNS", help: "the open connections", long: true, run: handleConns},
	"DIGEST": {usage: "DIGEST shard", help: "user count, log position and hash of a local replica",
		args: 1, long: true, run: handleDigest},
	"VERIFY": {usage: "VERIFY shard", help: "compares a local replica's indexes with its users, and rebuilds a wrong one",
		args: 1, long: true, run: handleVerify},
	"PURGE": {usage: "PURGE id", help: "erases deleted users from this node's files; choose any id, " +
		"and repeat it to see progress",
		args: 1, tool: "tandem purge", run: handlePurge},
	"NODES": {usage: "NODES", help: "the cluster's nodes, and any operation that adds, drains or replaces one",
		long: true, health: true, run: handleNodes},
	"MOVES": {usage: "MOVES", help: "the replicas that this node is copying to other nodes, " +
		"with their progress and the reason for any stall",
		health: true, run: handleMoves},
	"CHANGE": {usage: changeUsage, help: "changes the cluster's nodes; \"tandem nodes\" makes further checks first",
		args: anyArgs, tool: "tandem nodes", run: handleChange},
	"REJOIN": {usage: "REJOIN", help: "restarts a node that has left the cluster with a new store, so that it can be " +
		"added again",
		tool: "tandem nodes add", run: handleRejoin},
	"COPIES": {usage: "COPIES", help: "the position, users and health of whatever this node has of each shard",
		long: true, health: true, run: handleCopies},
	"PROMOTE": {usage: promoteUsage, help: "lets a copy lead although it lacks writes; \"tandem accept-loss\" finds " +
		"the best one first",
		args: 3, tool: "tandem accept-loss", run: handlePromote},
	"REVIVE": {usage: reviveUsage, help: "restarts this node on a replaced or set-aside store, which joins again",
		args: 2, tool: "tandem accept-loss", run: handleRevive},
	"INDEX LIST": {usage: "INDEX LIST", help: "each index, with its progress and size on the local replicas",
		long: true, health: true, run: handleIndexList},
	"INDEX SAMPLE": {usage: "INDEX SAMPLE", help: "the size of some local users as JSON, on disk, and in each index",
		long: true, health: true, run: sampler(index.CheckName, false)},
	"INDEX ESTIMATE": {usage: "INDEX ESTIMATE name", help: "like INDEX SAMPLE, with an index that does not exist yet",
		args: 1, long: true, health: true, run: sampler(index.CheckName, false)},
	"INDEX CREATE": {usage: "INDEX CREATE name", help: "enables an index; \"tandem index\" checks its size first",
		args: 1, tool: "tandem index", run: changer(index.CheckName, stepIndex, true)},
	"INDEX DROP": {usage: "INDEX DROP name", help: "disables an index, and deletes its records",
		args: 1, tool: "tandem index", run: changer(index.CheckName, stepIndex, false)},
	"UNIQUE LIST": {usage: "UNIQUE LIST", help: "each unique constraint, with this node's progress in checking it",
		long: true, health: true, run: handleUniqueList},
	"UNIQUE SAMPLE": {usage: "UNIQUE SAMPLE field", help: "like INDEX SAMPLE, and how many of those users lack the field",
		args: 1, long: true, health: true, run: sampler(shard.CheckConstraint, true)},
	"UNIQUE CREATE": {usage: "UNIQUE CREATE field", help: "makes email or attributes.KEY unique, or repeats its check",
		args: 1, tool: "tandem index", run: changer(shard.CheckConstraint, constraintStep(true), true)},
	"UNIQUE FORCE": {usage: "UNIQUE FORCE field", help: "like UNIQUE CREATE, even if that removes all options",
		args: 1, tool: "tandem index", run: changer(shard.CheckConstraint, constraintStep(false), true)},
	"UNIQUE DROP": {usage: "UNIQUE DROP field", help: "drops a unique constraint, and deletes its reservations",
		args: 1, tool: "tandem index", run: changer(shard.CheckConstraint, constraintStep(false), false)},
	"PRIVATE LIST": {usage: "PRIVATE LIST", help: "the private attributes, and the shards that this node serves as leader",
		long: true, health: true, run: handlePrivateList},
	"PRIVATE ADD": {usage: "PRIVATE ADD key", help: "makes an attribute private; \"tandem private\" waits for its effect",
		args: 1, tool: "tandem private", run: changer(shard.CheckPrivate, stepPrivate, true)},
	"PRIVATE REMOVE": {usage: "PRIVATE REMOVE key", help: "makes a private attribute public again",
		args: 1, tool: "tandem private", run: changer(shard.CheckPrivate, stepPrivate, false)},
	"WATCH": {usage: WatchUsage, help: "streams events, one per line: views, repairs, health and optionally writes",
		args: anyArgs, run: handleWatch},
}

// ErrorResponse is the response to a command that failed or was rejected.
type ErrorResponse struct {
	Error    string `json:"error"`
	Expected string `json:"expected,omitempty"` // what the client should do instead
}

// Line returns the response as JSON, without a newline.
func (e ErrorResponse) Line() string {
	text, _ := json.Marshal(e) // two strings always marshal
	return string(text)
}

// Serve responds to the commands on a text connection, with one JSON line each, until the client stops sending. If
// isGateway is set, the client has a gateway's certificate, and may run only the commands that have health or tool set.
func Serve(wiring *bus.Wiring, raw net.Conn, in *bufio.Reader, isGateway bool) {
	wiring.ConnEvents <- bus.ConnEvent{Raw: raw,
		Info: bus.ConnInfo{Remote: raw.RemoteAddr().String(), Protocol: "lines"}}

	for {
		_ = raw.SetReadDeadline(time.Now().Add(bus.IdleTimeout))
		line, err := in.ReadSlice('\n')
		wiring = wiring.Current.Load() // start-up may have published new wiring since the last command
		text := strings.TrimSpace(string(line))

		var response any
		holdsSlot := false
		switch {
		case err == bufio.ErrBufferFull || len(text) > maxLine:
			response = ErrorResponse{fmt.Sprintf("line is longer than %d bytes", maxLine),
				"one command per line; HELP lists them"}
			err = io.EOF
		case isHTTP(text):
			_, _ = io.WriteString(raw, httpResponse(wiring.Config.Name))
			return
		case text != "":
			response, holdsSlot = execute(wiring, text, isGateway)
		}

		if subscriber, ok := response.(bus.Watcher); ok {
			_ = streamEvents(&wiring.Events, raw, subscriber) // returns only when the connection is finished
			return
		}

		var writeErr error
		if response != nil {
			_ = raw.SetWriteDeadline(time.Now().Add(bus.WriteStallTimeout))
			writeErr = json.NewEncoder(ndjson.Writer{To: raw}).Encode(response)
		}
		if holdsSlot {
			<-wiring.LongResponses
		}
		if err != nil || writeErr != nil {
			return
		}
	}
}

// execute authorizes and runs one command. If holdsSlot is true, the caller must release a slot of
// wiring.LongResponses after it has written the response.
func execute(wiring *bus.Wiring, text string, isGateway bool) (response any, holdsSlot bool) {
	words := strings.Fields(text)
	name := strings.ToUpper(words[0])
	args := words[1:]

	if name == "HELP" {
		help := map[string]string{"HELP": "this list"}
		for _, c := range commands {
			help[c.usage] = c.help
		}
		return help, false
	}

	if len(args) > 0 {
		if both := name + " " + strings.ToUpper(args[0]); commands[both].run != nil {
			name, args = both, args[1:]
		}
	}

	c, known := commands[name]
	needsViews := name == "NODES" || name == "COPIES" || strings.HasPrefix(name, "INDEX ") ||
		strings.HasPrefix(name, "UNIQUE ") || strings.HasPrefix(name, "PRIVATE ")
	switch {
	case name == "INDEX":
		return ErrorResponse{fmt.Sprintf("INDEX needs an action, found %q", strings.Join(args, " ")),
			"INDEX LIST, INDEX SAMPLE, INDEX ESTIMATE name, INDEX CREATE name or INDEX DROP name"}, false
	case name == "UNIQUE":
		return ErrorResponse{fmt.Sprintf("UNIQUE needs an action, found %q", strings.Join(args, " ")),
			"UNIQUE LIST, UNIQUE SAMPLE field, UNIQUE CREATE field, UNIQUE FORCE field or UNIQUE DROP field"}, false
	case name == "PRIVATE":
		return ErrorResponse{fmt.Sprintf("PRIVATE needs an action, found %q", strings.Join(args, " ")),
			"PRIVATE LIST, PRIVATE ADD key or PRIVATE REMOVE key"}, false
	case !known:
		return ErrorResponse{fmt.Sprintf("unknown command %q", words[0]),
			"one of PING, READY, STATUS, VIEW, SHARDS, GET, COUNT, LIST, WAL, REPAIR, CONNS, DIGEST, WATCH, PURGE, " +
				"NODES, MOVES, CHANGE, REJOIN, COPIES, PROMOTE, REVIVE, INDEX, UNIQUE, PRIVATE, VERIFY, HELP"}, false
	case c.tool != "" && wiring.Certs.On() && !isGateway:
		return ErrorResponse{"only a certificate of the role gateway allows " + name,
			"the command \"" + c.tool + "\" instead"}, false
	case isGateway && !c.health && c.tool == "":
		return ErrorResponse{"a certificate of the role gateway does not allow " + name,
			"PING, READY, STATUS, SHARDS, REPAIR, NODES, MOVES, CHANGE, REJOIN, COPIES, PROMOTE, REVIVE, INDEX, UNIQUE, " +
				"PRIVATE or PURGE, or a certificate of the role debug"}, false
	case c.args != anyArgs && len(args) != c.args:
		takes := shard.Quantity(c.args, "argument")
		return ErrorResponse{fmt.Sprintf("%s takes %s, found %d", name, takes, len(args)), c.usage}, false
	case !wiring.Started && (!c.health && name != "CONNS" || needsViews): // the loops to query are not running yet
		return ErrorResponse{
			Error: "this node has not opened its data yet, or is waiting for the other nodes of a new cluster"}, false
	case !c.long:
		return c.run(wiring, args), false
	}

	select {
	case wiring.LongResponses <- struct{}{}:
		return c.run(wiring, args), true
	case <-time.After(bus.WriteStallTimeout):
		return ErrorResponse{fmt.Sprintf("%d commands with large responses are already running",
			cap(wiring.LongResponses)), "a retry in a moment"}, false
	}
}

// isHTTP reports whether text is an HTTP request line, sent to this port by mistake.
func isHTTP(text string) bool {
	words := strings.Fields(text)
	return len(words) == 3 && strings.HasPrefix(words[2], "HTTP/")
}

// httpResponse returns a 400 response that points an HTTP client to the gateway.
func httpResponse(node string) string {
	body := `{"title":"Not REST","status":400,"detail":"this is the wire port of node ` + node +
		`; REST is served by the gateway, by default on port 8080"}` + "\n"

	return "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\nConnection: close\r\n" +
		"Content-Length: " + strconv.Itoa(len(body)) + "\r\n\r\n" + body
}
