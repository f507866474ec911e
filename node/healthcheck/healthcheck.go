package healthcheck

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"tandem/node/config"
	"tandem/node/status"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// Run runs "node --health" or "node --caught-up". It writes what is wrong to out and returns the exit code.
func Run(c config.Config, out io.Writer) int {
	response, err := QueryReadiness(c)
	code := tellReady(response, err, out)
	if code == 0 && c.CaughtUp {
		return checkCaughtUp(c, response.Node, out)
	}
	return code
}

// tellReady writes what is not as it should be in the answer to READY, and returns an exit code, 0 where the node is
// ready: the health check of containers.
func tellReady(answer status.Readiness, err error, out io.Writer) int {
	if err != nil {
		fmt.Fprintln(out, "node: it cannot be asked:", err)
		return 1
	}
	for _, c := range answer.Checks {
		if c.Reason != "" {
			fmt.Fprintf(out, "node: %s: %s: %s\n", answer.Node, c.Name, c.Reason)
		}
	}
	if !answer.Ready {
		return 1
	}
	return 0
}

// QueryReadiness asks for READY where a node with these settings listens.
func QueryReadiness(c config.Config) (status.Readiness, error) {
	answer := status.Readiness{}

	text, err := askOwnPort(c, "READY")
	if err == nil {
		err = json.Unmarshal([]byte(text), &answer)
	}
	if err == nil && answer.Checks == nil {
		err = fmt.Errorf("expected the answer to READY from %s, found %q", c.Listen, strings.TrimSpace(text))
	}

	return answer, err
}

// askOwnPort sends a line to where a node with these settings listens, and returns the response.
func askOwnPort(c config.Config, line string) (string, error) {
	address, err := proc.Reach(c.Listen)
	if err != nil {
		return "", err
	}
	raw, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return "", err
	}

	source, err := certs.Start(c.Settings, config.Identity(c), slog.New(slog.DiscardHandler))
	if err == nil && source.On() {
		raw = certs.Call(source, raw)
	}
	defer raw.Close()
	if err != nil {
		return "", err
	}

	_ = raw.SetDeadline(time.Now().Add(time.Second))
	if _, err = fmt.Fprintln(raw, line); err != nil {
		return "", err
	}

	return bufio.NewReader(raw).ReadString('\n')
}

// checkCaughtUp returns the exit code of "node --caught-up" for a node that is ready. Serving one shard is enough to be
// ready, but its neighbours may stop only when it can take over all of them.
func checkCaughtUp(c config.Config, name string, out io.Writer) int {
	held := []status.Replica{}
	text, err := askOwnPort(c, "SHARDS")
	if err == nil {
		err = json.Unmarshal([]byte(text), &held)
	}
	if err != nil {
		fmt.Fprintln(out, "node: reading its shards:", err)
		return 1
	}

	code := 0
	for _, h := range held {
		if h.NotServing { // which includes every backup that is not in sync
			fmt.Fprintf(out, "node: %s: shard %d: %s\n", name, h.Shard, h.Error)
			code = 1
		}
	}

	return code
}
