package rest

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"

	"tandem/gateway/admin"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/wire/api"
	"tandem/wire/certs"
	"tandem/wire/textapi"
)

// joinPorts returns an address that serves both frames and text, as a real node's does.
func joinPorts(t *testing.T, frames, text string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	relay := func(conn net.Conn) {
		defer conn.Close()
		in, address := bufio.NewReader(conn), frames
		if start, _ := in.Peek(len("STATUS")); string(start) == "STATUS" {
			address = text
		}
		if node, err := net.Dial("tcp", address); err == nil {
			defer node.Close()
			go func() { _, _ = io.Copy(conn, node) }()
			_, _ = io.Copy(node, in)
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go relay(conn)
		}
	}()

	return listener.Addr().String()
}

func TestStatusSaysWhatToDropAndStaysHealthy(t *testing.T) {
	t.Parallel()
	_, _, members := fake.StartCluster(t)
	ports, _ := fake.StartTextCluster(t)
	nodesRig{nodes: ports}.setIndexes(1e6, true, textapi.IndexReplica{})
	for i, port := range ports {
		var led []map[string]any
		for s := i; s < 24; s += len(ports) {
			led = append(led, map[string]any{"shard": s, "role": "leader", "inSync": true})
		}
		fake.SetScript(script{"SHARDS": led}, port)
		members[i].Address = joinPorts(t, members[i].Address, port.Address)
		fake.SetScript(script{"STATUS": map[string]any{"node": port.Name, "cluster": "tandem", "ready": true},
			"INDEX SAMPLE": textapi.IndexSample{Users: 10, JSON: 1230, Stored: 510,
				Indexes: map[string]uint64{"email": 250, "group": 210}},
			"UNIQUE LIST": textapi.UniqueList{Constraints: []textapi.Constraint{{Field: "email", State: "verified"}}}}, port)
	}

	service := startService(t, members, 24)
	service.Monitor = admin.StartMonitor(service.Router, nil, certs.Source{}, "", service.Metrics, &service.Gate.LateAt, service.Log)
	client := gatewaytest.Client{T: t, Handler: Routes(service)}

	var o api.Overview
	fake.Eventually(func() bool {
		o = decodeAs[api.Overview](t, client.Do("GET", "/status", "").Body)
		return len(o.Hints) > 0
	})
	if o.Health != api.HealthOK || len(o.Hints) != 1 || !strings.Contains(o.Hints[0], "`tandem index drop email`, since") {
		t.Errorf("got %s with %v and the hints %q, want only advice against the index", o.Health, o.Findings, o.Hints)
	}
}
