package dev

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/internal/host"
	"tandem/internal/proc"
	"tandem/wire/textapi"
)

// nodesFile, in a cluster's directory, stores the latest response to the text command NODES. It exists once an operator
// has added, drained or replaced a node. The next start reads it to learn which nodes to launch. That start cannot send
// NODES instead, because the command works only while a majority of the nodes is running.
const nodesFile = "nodes.json"

// recordInterval is the time between two updates of nodesFile.
const recordInterval = 2 * time.Second

// recordNodes keeps nodesFile up to date until ctx ends.
func recordNodes(ctx context.Context, p Plan) {
	for host.Sleep(ctx, recordInterval) {
		if err := saveNodes(p); err != nil {
			Warn("%v\n", err)
		}
	}
}

// saveNodes updates nodesFile from the first node that responds.
func saveNodes(p Plan) error {
	saved := savedNodes(p)

	addrs := slices.Clone(p.Addrs)
	// Also ask the saved nodes, because all of the plan's nodes may have been replaced.
	for _, node := range saved.Nodes {
		if proc.OnLoopback(node.Address) {
			addrs = append(addrs, node.Address)
		}
	}

	for _, addr := range addrs {
		listed, err := QueryJSON[textapi.Nodes](addr, "NODES")
		if err != nil || len(listed.Nodes) == 0 {
			continue
		}

		// Healing raises the revision too, but must not tie the next start to this one's ports.
		asFounded := saved.Revision == 0 && slices.EqualFunc(listed.Nodes, p.Addrs, func(n textapi.Node, addr string) bool {
			return n.Address == addr && slices.Contains(p.Names, n.Name)
		})
		if listed.Revision > saved.Revision && !asFounded {
			data, _ := json.Marshal(listed) // cannot fail for a value that was decoded from JSON
			path := filepath.Join(p.Dir, nodesFile)
			if err = os.WriteFile(path+".new", data, 0o644); err == nil {
				err = os.Rename(path+".new", path)
			}
		}
		if err != nil {
			return fmt.Errorf("record the cluster's nodes: %w", err)
		}
		break
	}

	return nil
}

// savedNodes returns the contents of nodesFile. The result's Revision is 0 if there is no such file.
func savedNodes(p Plan) (listed textapi.Nodes) {
	if data, err := os.ReadFile(filepath.Join(p.Dir, nodesFile)); err == nil && json.Unmarshal(data, &listed) != nil {
		return textapi.Nodes{}
	}

	return listed
}

// hasLeft reports whether a process is a node that has been drained or replaced.
func hasLeft(p Plan, name string) bool {
	listed := savedNodes(p)

	return listed.Revision > 0 && name != GatewayName && !isAggregator(name) &&
		!slices.ContainsFunc(listed.Nodes, func(n textapi.Node) bool { return n.Name == name })
}

// resume updates the nodes of a plan that Settle has completed, according to nodesFile. It omits the nodes that have
// left the cluster. It includes a node that was added later if the node has a loopback address, has its data in the
// plan's directory, and is not running already.
func resume(p Plan) Plan {
	listed := savedNodes(p)
	founders, founding := p.Names, p.Addrs

	hasData := func(n textapi.Node) bool {
		_, err := os.Stat(DataDir(p, n.Name))
		return err == nil
	}
	if !slices.ContainsFunc(listed.Nodes, hasData) { // the nodes have never changed, or their data was deleted
		_ = os.Remove(filepath.Join(p.Dir, nodesFile))
		return p
	}

	// With another --port, a founder's busy address may belong to the original of a copied directory. That must fail the
	// start, instead of passing for a node of this cluster that runs already.
	otherPorts := !slices.ContainsFunc(listed.Nodes, func(n textapi.Node) bool {
		return slices.Contains(founding, n.Address)
	})

	var members []string
	p.Names, p.Addrs = nil, nil
	p.Metrics = nil
	for _, node := range listed.Nodes {
		members = append(members, node.Name+"="+node.Address)

		i := slices.Index(founders, node.Name)
		suspect := otherPorts && proc.OnLoopback(node.Address) && hasData(node)
		own := i >= 0 && (founding[i] == node.Address || suspect)
		if !own && (!node.Member || !proc.OnLoopback(node.Address) || !hasData(node) || CheckFree(node.Address) != nil) {
			continue
		}

		if p.MetricsPort > 0 {
			p.Metrics = append(p.Metrics, net.JoinHostPort("127.0.0.1", strconv.Itoa(p.MetricsPort+len(p.Names))))
		}
		p.Names = append(p.Names, node.Name)
		p.Addrs = append(p.Addrs, node.Address)
	}

	p.Nodes = len(p.Names)
	p.Lists = slices.Repeat([]string{strings.Join(members, ",")}, p.Nodes+1)

	return p
}
