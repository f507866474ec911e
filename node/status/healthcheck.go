package status

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"tandem/internal/proc"
	"tandem/node/config"
	"tandem/wire/certs"
)

// queryTimeout is generous, because a slow node that counts as unready holds up rollouts. Whoever runs the check can
// end it sooner.
const queryTimeout = 10 * time.Second

// RunHealthCheck runs "node --health" or "node --caught-up". It writes what is wrong to out and returns the exit code.
func RunHealthCheck(c config.Config, out io.Writer) int {
	response, err := QueryReadiness(c)
	code := reportReadiness(response, err, out)
	if code == 0 && c.CaughtUp {
		return max(checkCaughtUp(c, response.Node, out), checkObstacles(c, out))
	}
	return code
}

// reportReadiness prints the failing checks, and returns the exit code: 0 if the node is ready.
func reportReadiness(response Readiness, err error, out io.Writer) int {
	if err != nil {
		fmt.Fprintln(out, "node: cannot query readiness:", err)
		return 1
	}

	for _, c := range response.Checks {
		if c.Reason != "" {
			fmt.Fprintf(out, "node: %s: %s: %s\n", response.Node, c.Name, c.Reason)
		}
	}

	if !response.Ready {
		return 1
	}
	return 0
}

// QueryReadiness sends READY to the node at --listen.
func QueryReadiness(c config.Config) (Readiness, error) {
	response := Readiness{}

	text, err := query(c, "READY")
	if err == nil {
		err = json.Unmarshal([]byte(text), &response)
	}
	if err == nil && response.Checks == nil {
		err = fmt.Errorf("expected the response to READY from %s, found %q", c.Listen, strings.TrimSpace(text))
	}

	return response, err
}

// query sends a text command to the node at --listen, and returns the response.
func query(c config.Config, line string) (string, error) {
	address, err := proc.Reach(c.Listen)
	if err != nil {
		return "", err
	}
	raw, err := net.DialTimeout("tcp", address, queryTimeout)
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

	_ = raw.SetDeadline(time.Now().Add(queryTimeout))
	if _, err = fmt.Fprintln(raw, line); err != nil {
		return "", err
	}

	return bufio.NewReader(raw).ReadString('\n')
}

// checkCaughtUp returns 1 unless a node could take over all of its shards. It is ready as soon as it serves one.
func checkCaughtUp(c config.Config, name string, out io.Writer) int {
	replicas := []Replica{}
	text, err := query(c, "SHARDS")
	if err == nil {
		err = json.Unmarshal([]byte(text), &replicas)
	}
	if err != nil {
		fmt.Fprintln(out, "node: cannot query the state of the shards:", err)
		return 1
	}

	code := 0
	for _, r := range replicas {
		if r.NotServing { // a backup that is out of sync also counts as not serving
			fmt.Fprintf(out, "node: %s: shard %d: %s\n", name, r.Shard, r.Error)
			code = 1
		}
	}

	return code
}

// Obstacles is the response to OBSTACLES.
type Obstacles struct {
	Obstacles []string `json:"obstacles"`
	Error     string   `json:"error,omitempty"`
}

// checkObstacles returns 1 while stopping some node would fail writes. A rollout cannot say which node it stops next,
// so any counts. The output names them, because restarting another may be the cure.
func checkObstacles(c config.Config, out io.Writer) int {
	var response Obstacles
	text, err := query(c, "OBSTACLES")
	if err == nil {
		err = json.Unmarshal([]byte(text), &response)
	}

	// During an upgrade, the running node may be of the last release.
	if response.Error != "" && !strings.HasPrefix(response.Error, "unknown command") {
		err = errors.New(response.Error)
	}
	if err != nil {
		fmt.Fprintln(out, "node: cannot query the other nodes:", err)
		return 1
	}
	if len(response.Obstacles) == 0 {
		return 0
	}

	for _, obstacle := range response.Obstacles {
		fmt.Fprintln(out, "node:", obstacle)
	}
	fmt.Fprintln(out, `node: the other nodes may be started or restarted; follow "tandem status"`)

	return 1
}
