package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/gateway/api"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire/textapi"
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

	return Change{change, strings.Join(words, " ")}, nil
}

// isAddress reports whether text is a host:port that names one machine.
func isAddress(text string) bool {
	host, portText, err := net.SplitHostPort(text)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	if err != nil || portErr != nil || port == 0 || portText != strconv.FormatUint(port, 10) {
		return false
	}

	ip, err := netip.ParseAddr(host)
	if err != nil && strings.ContainsAny(text[:len(text)-len(portText)-1], ":%[") {
		return false
	}

	return hostPattern.MatchString(host) && !ip.IsUnspecified()
}

// changeWindow limits how long SendChange keeps trying further nodes, counted from the start of the survey. It is short
// enough for the last attempt to end before the gateway's timeout for writing its HTTP response.
const changeWindow = 9 * time.Second

// uncertainAdvice ends the error of a change whose outcome is unknown.
const uncertainAdvice = "; the change may still take effect, so list the nodes before repeating it"

// SendChange sends the CHANGE command to one node after another, until one is available to handle it. The result's
// After is set on success, and its Code on failure.
func SendChange(survey NodeSurvey, request Change, dryRun bool) textapi.ChangeResult {
	line := "CHANGE " + request.Arguments
	if dryRun {
		line = "CHANGE DRYRUN " + request.Arguments
	}

	// Only a cluster with zones is known to understand the argument.
	zone := survey.newcomer.status.Zone
	if request.Name != "" && survey.Latest.Zones != nil && namePattern.MatchString(zone) {
		line += " " + zone
	}
	if displacedNode(survey, request) != "" {
		line += " SWAP"
	}

	// A node with an outdated cluster state could reject a valid change, so try the nodes with the most recent state
	// first.
	reports := slices.Clone(survey.reports)
	slices.SortStableFunc(reports, func(a, b memberReport) int { return cmp.Compare(b.nodes.Index, a.nodes.Index) })

	reasons := "no node can make the change now"
	for _, r := range reports {
		if r.nodes.Nodes == nil || time.Since(survey.start) > changeWindow {
			continue
		}

		var result textapi.ChangeResult
		switch _, err := exchange(survey.cluster, r.route, changeTimeout, []string{line}, &result); {
		case errors.Is(err, errNotSent), errors.Is(err, errRejected):
			result.Code, result.Error = textapi.Unavailable, err.Error()
		case err != nil:
			result.Code, result.Error = textapi.Uncertain, fmt.Sprintf("no response from %s: %v", r.route.Name, err)
		case result.Error == "" && result.After == nil:
			result.Code, result.Error = textapi.Uncertain, "empty response from "+r.route.Name
		}

		switch {
		case result.Code == textapi.Unavailable, result.Code == textapi.Uncertain && dryRun:
			reasons += "; " + r.route.Name + ": " + result.Error
		case result.Code == textapi.Uncertain:
			result.Error += uncertainAdvice
			return result
		default:
			return result
		}
	}

	return textapi.ChangeResult{Code: textapi.Unavailable, Error: reasons + "; nothing has changed"}
}

// displacedNode returns the other node that is recorded at the address which a request sets, or "". The named node must
// respond there, so that a typing error cannot take the address of a stopped node.
func displacedNode(survey NodeSurvey, request Change) string {
	if request.Action != api.ActionSetAddress || survey.newcomer.status.Node != request.Node {
		return ""
	}

	for _, n := range survey.Latest.Nodes {
		if n.Address == request.Address && n.Name != request.Node {
			return n.Name
		}
	}

	return ""
}

// CheckAddress returns why the address in a request cannot be used. It returns "" if the named node responds there, or
// if nothing responds there yet.
func CheckAddress(survey NodeSurvey, request Change) string {
	r := survey.newcomer
	if request.Address == "" || isSilent(r.err) {
		return ""
	}

	reason := shard.WrongOccupant(occupant(r.status), expectedOccupant(survey.cluster, r.route.Name))
	isRemoved := textapi.IsRemoved(&r.status) // for another action, renewJoiner gives such a node a new store
	if reason == "" && isRemoved && request.Action == api.ActionSetAddress {
		reason = "its data directory has left the cluster; start it with --join and an empty directory"
	}
	if r.err != nil {
		reason = r.err.Error()
	}
	if reason == "" {
		return ""
	}

	return fmt.Sprintf("the process at %s cannot be %s of this cluster: %s", request.Address, r.route.Name, reason)
}

// ReviewChange returns the plan for a change, given the result of its dry run. refusal says why the change must not be
// made, or is "". A cancellation is never refused, because it may be the only way out of a stalled operation.
func ReviewChange(survey NodeSurvey, request Change, dryRun textapi.ChangeResult) (plan api.NodePlan, refusal string) {
	plan = api.NodePlan{EndsDowngrade: dryRun.Upgrades, Space: []api.NodeSpace{}, Notes: []string{}}
	if request.Action == api.ActionSetAddress && survey.newcomer.err != nil {
		plan.Notes = append(plan.Notes, request.Node+" is not reachable at "+request.Address+" yet")
	}
	if other := displacedNode(survey, request); other != "" {
		plan.Notes = append(plan.Notes, other+" was recorded at that address, and gets the former one of "+request.Node)
	}
	for _, line := range zoneAdvice(textapi.Placement{Zones: dryRun.After.Zones}) {
		plan.Notes = append(plan.Notes, "afterwards, "+line)
	}
	if request.Action == api.ActionSetAddress || dryRun.After.Operation == nil {
		return plan, ""
	}

	if textapi.IsRemoved(&survey.newcomer.status) {
		plan.Notes = append(plan.Notes, request.Name+" has left the cluster before, so it restarts with an empty store")
	}

	plan.Notes = append(plan.Notes, lostWriteNotes(survey, request.Node)...)

	facts := gatherFacts(survey)
	var transfers []shard.Transfer
	for _, m := range dryRun.After.Operation.Moves {
		f := facts[m.Shard]
		transfers = append(transfers,
			shard.Transfer{Shard: m.Shard, To: m.To, Bytes: f.bytes, Raw: f.raw, Sized: f.sized, Differs: f.differs})
	}

	var receivers []shard.Receiver
	for _, n := range dryRun.After.Nodes {
		receiver := shard.Receiver{Name: n.Name}
		node := describeNode(survey, n)
		if ring := dryRun.After.Ring; !node.Up && n.Member && slices.Contains(ring, n.Name) {
			plan.Notes = append(plan.Notes, n.Name+" does not respond, so the operation may have to wait for it. Next, "+
				removalAction(tryStarting, n.Name, ring))
		}
		if free := node.FreeBytes; free != nil {
			receiver = shard.Receiver{Name: n.Name, Free: *free, Measured: true}
		}
		receivers = append(receivers, receiver)
	}

	assessed := shard.AssessTransfers(transfers, receivers)
	plan.Replicas = len(transfers)
	plan.Bytes = assessed.Bytes
	plan.Seconds = shard.MoveSeconds(plan.Replicas, plan.Bytes, 0)
	plan.Notes = append(plan.Notes, assessed.Notes...)
	for _, in := range assessed.Intakes {
		space := api.NodeSpace{Node: in.Name, Replicas: in.Replicas, Bytes: in.Bytes, NeededBytes: in.Needs}
		if in.Measured {
			space.FreeBytes = &in.Free
		}
		plan.Space = append(plan.Space, space)
	}

	if request.Action == api.ActionCancel {
		plan.Notes = append(plan.Notes, assessed.Objections...)
		return plan, ""
	}

	return plan, strings.Join(assessed.Objections, "; ")
}
