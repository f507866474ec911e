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
)

// maxLine is the max length of a command line in bytes.
const maxLine = 1024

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
// isGateway is set, the client has a gateway's certificate, which decides what it may run (see access).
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
			err = io.EOF // ends the connection after the response
		case isHTTP(text):
			_, _ = io.WriteString(raw, httpResponse(wiring.Config.Name))
			return
		case text != "":
			var c command
			var args []string
			c, args, response = lookUp(text)
			if response == nil {
				response = checkRequest(wiring, c, args, isGateway)
			}
			if response == nil {
				response, holdsSlot = execute(wiring, c, args)
			}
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

// lookUp returns the command on a line that is not blank, and its arguments. If the line is HELP or names no command,
// it returns the response instead.
func lookUp(text string) (c command, args []string, response any) {
	words := strings.Fields(text)
	name, args := strings.ToUpper(words[0]), words[1:]
	if name == "HELP" {
		return command{}, nil, helpByUsage
	}

	if actions, needsAction := actionsOf[name]; needsAction {
		if len(args) > 0 {
			if c, known := commandsByName[name+" "+strings.ToUpper(args[0])]; known {
				return c, args[1:], nil
			}
		}
		return command{}, nil, ErrorResponse{fmt.Sprintf("%s needs an action, found %q", name, strings.Join(args, " ")),
			actions}
	}

	c, known := commandsByName[name]
	if !known {
		return command{}, nil, ErrorResponse{fmt.Sprintf("unknown command %q", words[0]), "one of " + allCommands}
	}

	return c, args, nil
}

// checkRequest returns an ErrorResponse if the client may not run a command, not with these arguments, or not yet.
// Otherwise it returns nil.
func checkRequest(wiring *bus.Wiring, c command, args []string, isGateway bool) any {
	switch c.who {
	case anyRole:
	case debugRole:
		if isGateway {
			return ErrorResponse{"a certificate of the role gateway does not allow " + c.name,
				gatewayCommands + ", or a certificate of the role debug"}
		}
	case gatewayRole:
		if wiring.Certs.On() && !isGateway {
			return ErrorResponse{"only a certificate of the role gateway allows " + c.name,
				"the command \"" + c.tool + "\" instead"}
		}
	default:
		return ErrorResponse{Error: "nobody may run " + c.name}
	}

	if c.args != anyArgs && len(args) != c.args {
		takes := shard.Quantity(c.args, "argument")
		return ErrorResponse{fmt.Sprintf("%s takes %s, found %d", c.name, takes, len(args)), c.usage}
	}
	if !wiring.Started && c.when != always {
		return ErrorResponse{
			Error: "this node has not opened its data yet, or is waiting for the other nodes of a new cluster"}
	}

	return nil
}

// execute runs a command that has passed checkRequest. If holdsSlot is true, the caller must release a slot of
// wiring.LongResponses after it has written the response.
func execute(wiring *bus.Wiring, c command, args []string) (response any, holdsSlot bool) {
	if !c.long {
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
