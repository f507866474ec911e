package admin

import (
	"slices"
	"strings"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/index"
)

// anyArgs, as the value of command.args, means that the handler checks the number of arguments itself.
const anyArgs = -1

// access says who may run a command when TLS is on. Without TLS, anybody may run a command of any valid access. The
// zero value is invalid, and refuses everybody.
type access int

const (
	anyRole     access = iota + 1 // the command changes nothing, and shows no user data
	debugRole                     // it inspects a node in depth; a node's certificate counts as one of this role
	gatewayRole                   // it changes the cluster, so operators must go through a gateway
)

// availability says when a command works. The zero value is invalid.
type availability int

const (
	always      availability = iota + 1 // even while the node opens its data, or waits for the rest of a new cluster
	onceStarted                         // the command queries loops that do not run before then
)

// command describes a text command.
type command struct {
	name        string // one word, or a subject and an action, as in "INDEX LIST"
	usage, help string // what HELP shows
	args        int    // number of arguments, or anyArgs

	who  access       // required
	when availability // required
	tool string       // required with gatewayRole: the command line that an operator should use instead

	long bool // the response may be large, so it occupies a slot of Wiring.LongResponses until it is written
	run  func(wiring *bus.Wiring, args []string) any
}

// commands are the text commands, in the order in which errors list them. HELP is not among them: it shows this table
// to anybody, at any time. The table never changes.
var commands = []command{
	// The state of this node.
	{name: "PING", usage: "PING", who: anyRole, when: always, run: handlePing,
		help: "responds PONG once this node is serving"},
	{name: "READY", usage: "READY", who: anyRole, when: always, run: handleReady,
		help: "readiness, and any failing checks"},
	{name: "STATUS", usage: "STATUS", who: anyRole, when: always, run: handleStatus,
		help: "this node's store, readiness, Raft state, connections and request counts"},
	{name: "SHARDS", usage: "SHARDS", who: anyRole, when: always, long: true, run: handleShards,
		help: "role, log position and user count of each local replica"},
	{name: "REPAIR", usage: "REPAIR", who: anyRole, when: always, long: true, run: handleRepair,
		help: "the backups that this node is repairing: remaining writes, rate, time left"},
	{name: "CONNS", usage: "CONNS", who: debugRole, when: always, long: true, run: handleConns,
		help: "the open connections"},
	{name: "VIEW", usage: "VIEW", who: debugRole, when: onceStarted, long: true, run: handleView,
		help: "leader, backup and witness of every shard"},
	{name: "WATCH", usage: WatchUsage, args: anyArgs, who: debugRole, when: onceStarted, run: handleWatch,
		help: "streams events, one per line: views, repairs, health and optionally writes"},

	// Its data.
	{name: "GET", usage: "GET id", args: 1, who: debugRole, when: onceStarted, run: handleGet,
		help: "a user, from the local replica"},
	{name: "COUNT", usage: "COUNT", who: debugRole, when: onceStarted, run: handleCount,
		help: "number of users in the local replicas, by role"},
	{name: "LIST", usage: "LIST offset limit", args: 2, who: debugRole, when: onceStarted, long: true, run: handleList,
		help: "users of the shards that this node leads, in list order"},
	{name: "WAL", usage: "WAL shard lsn n", args: 3, who: debugRole, when: onceStarted, long: true, run: handleWAL,
		help: "n entries of a shard's WAL, starting at an LSN"},
	{name: "DIGEST", usage: "DIGEST shard", args: 1, who: debugRole, when: onceStarted, long: true, run: handleDigest,
		help: "user count, log position and hash of a local replica"},
	{name: "VERIFY", usage: "VERIFY shard", args: 1, who: debugRole, when: onceStarted, long: true, run: handleVerify,
		help: "compares a local replica's indexes with its users, and rebuilds a wrong one"},
	{name: "PURGE", usage: "PURGE id", args: 1, who: gatewayRole, when: onceStarted, tool: "tandem purge",
		run:  handlePurge,
		help: "erases deleted users from this node's files; choose any id, and repeat it to see progress"},

	// The cluster's nodes.
	{name: "INIT", usage: "INIT", who: gatewayRole, when: always, tool: "tandem init", run: handleInit,
		help: "has the first node found a new cluster, if all nodes respond and are empty now"},
	{name: "NODES", usage: "NODES", who: anyRole, when: onceStarted, long: true, run: handleNodes,
		help: "the cluster's nodes, and any operation that adds, drains or replaces one"},
	{name: "OBSTACLES", usage: "OBSTACLES", who: anyRole, when: onceStarted, run: handleObstacles,
		help: "the nodes whose stop would fail writes now, and why"},
	{name: "MOVES", usage: "MOVES", who: anyRole, when: always, run: handleMoves,
		help: "the replicas that this node is copying to other nodes, with their progress and the reason for any stall"},
	{name: "CHANGE", usage: changeUsage, args: anyArgs, who: gatewayRole, when: onceStarted, tool: "tandem nodes",
		run: handleChange, help: "changes the cluster's nodes; \"tandem nodes\" makes further checks first"},
	{name: "REJOIN", usage: "REJOIN", who: gatewayRole, when: onceStarted, tool: "tandem nodes add", run: handleRejoin,
		help: "restarts a node that has left the cluster with a new store, so that it can be added again"},
	{name: "FORGET", usage: "FORGET store", args: 1, who: gatewayRole, when: onceStarted, tool: "tandem nodes forget",
		run: changer(checkStore, stepForget, toDrop), help: "takes a store off the list of removed ones, which purges name"},

	// Accepting a risk or a loss.
	{name: "ALONE", usage: "ALONE", who: gatewayRole, when: onceStarted, tool: "tandem allow-one-disk", run: handleAlone,
		help: "lets the shards that this node leads, and that wait for a second disk, continue on one"},
	{name: "COPIES", usage: "COPIES", who: anyRole, when: onceStarted, long: true, run: handleCopies,
		help: "the position, users and health of whatever this node has of each shard"},
	{name: "JUDGE", usage: judgeUsage, args: 3, who: debugRole, when: onceStarted, run: handleJudge,
		help: "whether this node serves a shard as its leader, and has lost writes of a copy that ends at a position"},
	{name: "PROMOTE", usage: promoteUsage, args: 3, who: gatewayRole, when: onceStarted, tool: "tandem accept-loss",
		run:  handlePromote,
		help: "lets a copy lead although it lacks writes; \"tandem accept-loss\" finds the best one first"},
	{name: "REVIVE", usage: reviveUsage, args: 2, who: gatewayRole, when: onceStarted, tool: "tandem accept-loss",
		run: handleRevive, help: "restarts this node on a replaced or set-aside store, which joins again"},

	// Indexes, unique constraints and private attributes.
	{name: "INDEX LIST", usage: "INDEX LIST", who: anyRole, when: onceStarted, long: true, run: handleIndexList,
		help: "each index, with its progress and size on the local replicas"},
	{name: "INDEX SAMPLE", usage: "INDEX SAMPLE", who: anyRole, when: onceStarted, long: true,
		run:  sampler(index.CheckName, asIndex),
		help: "the size of some local users as JSON, on disk, and in each index"},
	{name: "INDEX ESTIMATE", usage: "INDEX ESTIMATE name", args: 1, who: anyRole, when: onceStarted, long: true,
		run: sampler(index.CheckName, asIndex), help: "like INDEX SAMPLE, with an index that does not exist yet"},
	{name: "INDEX CREATE", usage: "INDEX CREATE name", args: 1, who: gatewayRole, when: onceStarted,
		tool: "tandem index", run: changer(index.CheckName, stepIndex, toCreate),
		help: "enables an index; \"tandem index\" checks its size first"},
	{name: "INDEX DROP", usage: "INDEX DROP name", args: 1, who: gatewayRole, when: onceStarted, tool: "tandem index",
		run: changer(index.CheckName, stepIndex, toDrop), help: "disables an index, and deletes its records"},
	{name: "UNIQUE LIST", usage: "UNIQUE LIST", who: anyRole, when: onceStarted, long: true, run: handleUniqueList,
		help: "each unique constraint, with this node's progress in checking it"},
	{name: "UNIQUE SAMPLE", usage: "UNIQUE SAMPLE field", args: 1, who: anyRole, when: onceStarted, long: true,
		run:  sampler(shard.CheckConstraint, asConstraint),
		help: "like INDEX SAMPLE, and how many of those users lack the field"},
	{name: "UNIQUE CREATE", usage: "UNIQUE CREATE field", args: 1, who: gatewayRole, when: onceStarted,
		tool: "tandem index", run: changer(shard.CheckConstraint, constraintStep(keepingOptions), toCreate),
		help: "makes email or attributes.KEY unique, or repeats its check"},
	{name: "UNIQUE FORCE", usage: "UNIQUE FORCE field", args: 1, who: gatewayRole, when: onceStarted,
		tool: "tandem index", run: changer(shard.CheckConstraint, constraintStep(forcing), toCreate),
		help: "like UNIQUE CREATE, even if that removes all options"},
	{name: "UNIQUE DROP", usage: "UNIQUE DROP field", args: 1, who: gatewayRole, when: onceStarted,
		tool: "tandem index", run: changer(shard.CheckConstraint, constraintStep(forcing), toDrop),
		help: "drops a unique constraint, and deletes its reservations"},
	{name: "PRIVATE LIST", usage: "PRIVATE LIST", who: anyRole, when: onceStarted, long: true, run: handlePrivateList,
		help: "the private attributes, and the shards that this node serves as leader"},
	{name: "PRIVATE ADD", usage: "PRIVATE ADD key", args: 1, who: gatewayRole, when: onceStarted,
		tool: "tandem private", run: changer(shard.CheckPrivate, stepPrivate, toCreate),
		help: "makes an attribute private; \"tandem private\" waits for its effect"},
	{name: "PRIVATE REMOVE", usage: "PRIVATE REMOVE key", args: 1, who: gatewayRole, when: onceStarted,
		tool: "tandem private", run: changer(shard.CheckPrivate, stepPrivate, toDrop),
		help: "makes a private attribute public again"},

	// Who gets in.
	{name: "TOKENS", usage: "TOKENS required|optional", args: 1, who: gatewayRole, when: onceStarted,
		tool: "tandem allow-anonymous", run: changer(checkAuth, stepAuth, toCreate),
		help: "says whether a gateway that takes no tokens may serve"},
}

// What lookUp and checkRequest need to know about the table. None of it ever changes.
var (
	commandsByName  = byName(commands)
	helpByUsage     = helpTexts(commands)
	actionsOf       = actionsBySubject(commands)
	allCommands     = strings.Join(firstWords(commands, anyRole, debugRole, gatewayRole), ", ") + ", HELP"
	gatewayCommands = alternatives(firstWords(commands, anyRole, gatewayRole))
)

func byName(table []command) map[string]command {
	named := map[string]command{}
	for _, c := range table {
		named[c.name] = c
	}

	return named
}

// helpTexts returns the response to HELP.
func helpTexts(table []command) map[string]string {
	texts := map[string]string{"HELP": "this list"}
	for _, c := range table {
		texts[c.usage] = c.help
	}

	return texts
}

// actionsBySubject lists the commands of two words by their first, as in "PRIVATE LIST, PRIVATE ADD key or …".
func actionsBySubject(table []command) map[string]string {
	usages := map[string][]string{}
	for _, c := range table {
		if subject, _, hasAction := strings.Cut(c.name, " "); hasAction {
			usages[subject] = append(usages[subject], c.usage)
		}
	}

	lists := map[string]string{}
	for subject, list := range usages {
		lists[subject] = alternatives(list)
	}

	return lists
}

// firstWords returns the distinct first words of the commands that have one of the given kinds of access.
func firstWords(table []command, who ...access) []string {
	var words []string
	for _, c := range table {
		word, _, _ := strings.Cut(c.name, " ")
		if slices.Contains(who, c.who) && !slices.Contains(words, word) {
			words = append(words, word)
		}
	}

	return words
}

// alternatives joins one or more choices, as in "a, b or c".
func alternatives(choices []string) string {
	last := len(choices) - 1
	if last == 0 {
		return choices[0]
	}

	return strings.Join(choices[:last], ", ") + " or " + choices[last]
}
