package machines

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"tandem/internal/proc"
)

// What a machine can do besides running its node.
const (
	Gateway = "gateway" // on port 8080, unless written as in "gateway:443"
	Backup  = "backup"  // including the off-site copies
	Alerts  = "alerts"  // Prometheus and Alertmanager
	Join    = "join"    // its node joins a running cluster
)

// minFounders is the size of the smallest cluster.
const minFounders = 3

// Machine is a line of the list.
type Machine struct {
	Name, Host string
	Roles      []string
	Port       string // of its gateway
}

// Parse reads lines such as "db-0 10.0.0.1 gateway alerts".
func Parse(text string) ([]Machine, error) {
	var all []Machine
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		m, err := parseLine(words, all)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		all = append(all, m)
	}

	switch founders := len(all) - len(With(all, Join)); {
	case founders < minFounders:
		return nil, fmt.Errorf("expected at least %d machines without %q, found %d", minFounders, Join, founders)
	case len(With(all, Gateway)) == 0:
		return nil, fmt.Errorf("expected a machine with the role %q", Gateway)
	case len(With(all, Backup)) > 1:
		return nil, fmt.Errorf("only one machine may have the role %q, because there is one repository", Backup)
	}
	return all, nil
}

// parseLine parses the words of a line, which must not repeat the name or the address of an earlier machine.
func parseLine(words []string, earlier []Machine) (Machine, error) {
	roles := []string{Gateway, Backup, Alerts, Join}
	if len(words) < 2 || slices.Contains(roles, words[1]) {
		return Machine{}, fmt.Errorf("expected a node's name, its address and any roles, found %q", words)
	}

	m := Machine{Name: words[0], Host: words[1], Port: "8080"}
	if strings.ContainsAny(m.Host, `:/,=@[]"'$`) && net.ParseIP(m.Host) == nil {
		return m, fmt.Errorf("expected a host name or an IP address, without a port, found %q", m.Host)
	}
	if slices.ContainsFunc(earlier, func(e Machine) bool { return e.Name == m.Name || e.Host == m.Host }) {
		return m, fmt.Errorf("an earlier line has the name %s or the address %s", m.Name, m.Host)
	}

	for _, role := range words[2:] {
		if port, ok := strings.CutPrefix(role, Gateway+":"); ok {
			if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
				return m, fmt.Errorf("expected a port from 1 to 65535, found %q", role)
			}
			role = Gateway
			m.Port = port
		}
		if !slices.Contains(roles, role) {
			return m, fmt.Errorf("expected roles among %s, found %q", strings.Join(roles, ", "), role)
		}
		m.Roles = append(m.Roles, role)
	}
	return m, proc.CheckName("the name of a node", m.Name)
}

// With returns the machines that have a role.
func With(all []Machine, role string) []Machine {
	return slices.DeleteFunc(slices.Clone(all), func(m Machine) bool { return !slices.Contains(m.Roles, role) })
}

// GatewayURLs returns the value of TANDEM_GATEWAY.
func GatewayURLs(all []Machine) string {
	var urls []string
	for _, m := range With(all, Gateway) {
		urls = append(urls, "https://"+net.JoinHostPort(m.Host, m.Port))
	}
	return strings.Join(urls, ",")
}

// nodeList returns the value of --nodes or --join.
func nodeList(all []Machine) string {
	var nodes []string
	for _, m := range all {
		if !slices.Contains(m.Roles, Join) {
			nodes = append(nodes, m.Name+"="+net.JoinHostPort(m.Host, "7400"))
		}
	}
	return strings.Join(nodes, ",")
}
