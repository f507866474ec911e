package cluster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/cli/dev"
	"tandem/internal/proc"
	"tandem/wire/textapi"
)

// Change is the body of POST /admin/nodes, which adds, drains or replaces a node.
type Change struct {
	Action  string `json:"action"`
	Node    string `json:"node,omitempty"` // the existing node to drain or replace
	Name    string `json:"name,omitempty"` // the name of the new node
	Address string `json:"address,omitempty"`
}

// ListNodes returns the nodes of a plan's cluster, as its gateway reports them.
func ListNodes(p dev.Plan) (textapi.Nodes, error) {
	var nodes textapi.Nodes
	body, err := requestNodes(p, http.MethodGet, nil)
	if err == nil {
		err = json.Unmarshal(body, &nodes)
	}

	return nodes, err
}

// ChangeNodes asks a plan's gateway to add, drain or replace a node. It does not wait for the change to finish.
func ChangeNodes(p dev.Plan, change Change) error {
	body, _ := json.Marshal(change) // strings can always be encoded
	_, err := requestNodes(p, http.MethodPost, body)

	return err
}

// requestNodes sends a request to /admin/nodes, and returns the body of a successful response.
func requestNodes(p dev.Plan, method string, body []byte) ([]byte, error) {
	request, err := http.NewRequest(method, "http://"+p.HTTP+"/admin/nodes", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}

	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: dev.StartLimit}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s /admin/nodes %s: %s: %s", method, body, response.Status, bytes.TrimSpace(text))
	}
	return text, err
}

// Addresses returns the current addresses of the nodes of a plan's cluster. They are the plan's, unless the gateway
// reports that the nodes have changed.
func Addresses(p dev.Plan) []string {
	listed, err := ListNodes(p)
	if err != nil || listed.Revision == 0 {
		return p.Addrs
	}

	var addrs []string
	for _, node := range listed.Nodes {
		addrs = append(addrs, node.Address)
	}
	return addrs
}

// Follow returns the addresses of the nodes that hold replicas now, given a list addrs that may be outdated. For a node
// that responds at one of addrs, it returns that address, because the address that the cluster has recorded for the
// node may not be reachable from this machine.
func Follow(addrs []string) []string {
	var latest textapi.Nodes
	for _, addr := range addrs {
		listed, err := dev.QueryJSON[textapi.Nodes](addr, "NODES")
		if err == nil && listed.Revision > latest.Revision {
			latest = listed
		}
	}
	if latest.Revision == 0 {
		return addrs
	}

	given := map[string]string{} // the entries of addrs, by node name
	for _, addr := range addrs {
		status, _ := dev.QueryStatus(addr) // on failure the name is empty
		given[status.Node] = addr
	}

	var current []string
	for _, node := range slices.DeleteFunc(latest.Nodes, func(n textapi.Node) bool { return n.Leads+n.Backs == 0 }) {
		current = append(current, cmp.Or(given[node.Name], node.Address))
	}
	return current
}

// JoinCommand returns the command line of a node that joins a plan's cluster. seeds is its value of --join.
func JoinCommand(p dev.Plan, name, addr, seeds string) []string {
	argv := []string{proc.Binary(p.Bin, "node"), "--name", name, "--listen", addr, "--data", dev.DataDir(p, name),
		"--join", seeds, "--shards", strconv.Itoa(p.Shards)}
	if dir := os.Getenv(dev.CertsVariable); dir != "" {
		argv = append(argv, "--certs", filepath.Join(dir, name))
	}

	return argv
}

// StartJoining starts a node with a new name at a new address, and waits until it responds. The node is not a member
// until the caller adds it. nodes lists the cluster's current nodes. bin is the directory of the new node's binary, or
// "" for Plan.Bin.
func StartJoining(at Site, bin string, nodes []textapi.Node) (name, addr string, err error) {
	for n := at.Plan.Nodes; err == nil; n++ {
		name = "db-" + strconv.Itoa(n)
		_, err = os.Stat(filepath.Join(at.Plan.Dir, name+".log"))
	}
	free, err := FreeAddresses(1)
	if err != nil {
		return "", "", err
	}

	var seeds []string
	for _, node := range nodes {
		seeds = append(seeds, node.Name+"="+node.Address)
	}
	step := Step{Kind: FaultJoin, Node: name, Bin: bin, Address: free[0], Seeds: strings.Join(seeds, ",")}
	if err := at.Do(step); err != nil {
		return "", "", err
	}

	return name, step.Address, AwaitResponse(at, step.Address)
}

// launchJoining executes a FaultJoin step, and also returns the node's command line. If the cluster uses TLS, it first
// issues the node's certificate, unless an earlier run has done so.
func launchJoining(p dev.Plan, s Step) (dev.Process, []string, error) {
	p.Bin = cmp.Or(s.Bin, p.Bin)
	argv := JoinCommand(p, s.Node, s.Address, s.Seeds)

	dir := os.Getenv(dev.CertsVariable)
	if _, err := os.Stat(filepath.Join(dir, s.Node)); dir != "" && err != nil {
		out, err := exec.Command(argv[0], "certs", "issue", "--dir", dir, "node", s.Node).CombinedOutput()
		if err != nil {
			return dev.Process{}, nil, fmt.Errorf("%w %s: issue a certificate: %w: %s", dev.ErrProcess, s.Node, err, out)
		}
	}

	argv = slices.Concat([]string{"env"}, p.Env, argv, p.Flags)
	if len(p.Wraps) > 0 { // the other nodes load the fault injection library
		if err := resetControl(ControlFile(p, s.Node)); err != nil {
			return dev.Process{}, nil, err
		}
		argv = append(shimWrap(p, s.Node), argv...)
	}

	child, err := dev.Launch(p.Dir, s.Node, argv)
	return child, argv, err
}

// AwaitResponse waits until a node has opened its data and responds to text commands. Unlike AwaitNode, it accepts a
// node that is not a member of the cluster.
func AwaitResponse(at Site, addr string) error {
	for deadline := time.Now().Add(dev.StartLimit); ; time.Sleep(dev.PollInterval) {
		status, err := dev.QueryStatus(addr)
		if err == nil && !status.Opening {
			return nil
		}
		if err == nil {
			err = errors.New("it has not opened its data")
		}

		if died := at.Do(Step{Kind: FaultLook}); died != nil {
			return died
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w at %s does not respond after %v: %w", dev.ErrProcess, addr, dev.StartLimit, err)
		}
	}
}
