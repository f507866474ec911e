package admin

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"tandem/internal/proc"
	"tandem/wire/api"
)

// action has the verb of a CHANGE command, and says which fields of an api.NodeChange follow it as arguments. The
// arguments are in the order node, name, address.
type action struct {
	verb                string
	node, name, address bool
}

// actions maps the API's actions to their CHANGE commands. It is never modified.
var actions = map[string]action{
	api.ActionAdd:        {verb: "ADD", name: true, address: true},
	api.ActionDrain:      {verb: "DRAIN", node: true},
	api.ActionReplace:    {verb: "REPLACE", node: true, name: true, address: true},
	api.ActionRebalance:  {verb: "REBALANCE"},
	api.ActionCancel:     {verb: "CANCEL"},
	api.ActionSetAddress: {verb: "ADDRESS", node: true, address: true},
}

var (
	namePattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,` + strconv.Itoa(proc.NameMost) + `}$`)

	// hostPattern matches a host name or an IP address. It excludes spaces and line breaks, which would split the text
	// command that contains the host.
	hostPattern = regexp.MustCompile(`^[A-Za-z0-9._:%-]{1,253}$`)
)

// Change is a change of the nodes that has passed ValidateChange.
type Change struct {
	api.NodeChange
	Arguments string // the words that follow CHANGE in the text command
}

// ValidateChange returns the request for a change, or its invalid fields. Replacing a node under its own name only
// changes its address.
func ValidateChange(change api.NodeChange) (Change, []api.FieldError) {
	wanted, known := actions[change.Action]
	if !known {
		detail := fmt.Sprintf("expected add, drain, replace, rebalance, cancel or set-address, found %.80q", change.Action)
		return Change{}, []api.FieldError{{Field: "action", Detail: detail}}
	}

	aName := fmt.Sprintf("a name of 1 to %d letters, digits, '-', '_' and '.'", proc.NameMost)
	var invalid []api.FieldError
	for _, f := range []struct {
		name, value, expected string
		wanted, valid         bool
	}{
		{"node", change.Node, aName, wanted.node, namePattern.MatchString(change.Node)},
		{"name", change.Name, aName, wanted.name, namePattern.MatchString(change.Name)},
		{"address", change.Address, "host:port, with a host that other nodes can dial and a port from 1 to 65535",
			wanted.address, isAddress(change.Address)},
	} {
		switch {
		case f.wanted && !f.valid:
			detail := fmt.Sprintf("expected %s, found %.80q", f.expected, f.value)
			invalid = append(invalid, api.FieldError{Field: f.name, Detail: detail})
		case !f.wanted && f.value != "":
			invalid = append(invalid, api.FieldError{Field: f.name, Detail: "not allowed with the action " + change.Action})
		}
	}
	if invalid != nil {
		return Change{}, invalid
	}

	if change.Action == api.ActionReplace && change.Node == change.Name {
		change.Action = api.ActionSetAddress
		change.Name = ""
	}
	words := strings.Fields(actions[change.Action].verb + " " + change.Node + " " + change.Name + " " + change.Address)

	return Change{NodeChange: change, Arguments: strings.Join(words, " ")}, nil
}

// isAddress reports whether text is a host:port that names one machine.
func isAddress(text string) bool {
	host, portText, err := net.SplitHostPort(text)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	isPort := portErr == nil && port != 0 && portText == strconv.FormatUint(port, 10) // without leading zeros
	if err != nil || !isPort {
		return false
	}

	// Only an IP address may have colons, a zone or brackets. SplitHostPort has removed the brackets from host.
	ip, err := netip.ParseAddr(host)
	if err != nil && strings.ContainsAny(strings.TrimSuffix(text, ":"+portText), ":%[") {
		return false
	}

	return hostPattern.MatchString(host) && !ip.IsUnspecified()
}
