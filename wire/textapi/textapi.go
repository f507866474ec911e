// Package textapi declares the JSON responses of the text commands with which a gateway inspects and changes a
// cluster's nodes and indexes. Any node responds to the first three, and to the others once it has learned the views.
//
//	STATUS                                        Status
//	SHARDS                                        a list of Replica
//	REPAIR                                        a list of Repair
//	NODES                                         Nodes
//	MOVES                                         a list of Progress
//	CHANGE [DRYRUN] ADD name host:port            ChangeResult
//	CHANGE [DRYRUN] DRAIN name                    ChangeResult
//	CHANGE [DRYRUN] REPLACE old name host:port    ChangeResult
//	CHANGE [DRYRUN] ADDRESS name host:port [SWAP] ChangeResult
//	CHANGE [DRYRUN] CANCEL                        ChangeResult
//	CHANGE [DRYRUN] REBALANCE                     ChangeResult
//	COPIES                                        Copies
//	REVIVE member store                           ChangeResult, without After
//	PROMOTE shard epoch name                      ChangeResult, without After
//	INDEX LIST                                    IndexList
//	INDEX SAMPLE                                  IndexSample
//	INDEX ESTIMATE name                           IndexSample, as if the cluster had that index
//	INDEX CREATE name                             IndexResult
//	INDEX DROP name                               IndexResult
//	UNIQUE LIST                                   UniqueList
//	UNIQUE SAMPLE field                           IndexSample, as if the field were unique
//	UNIQUE CREATE field                           IndexResult, with UniqueList's revision
//	UNIQUE DROP field                             IndexResult, likewise
//
// ADD and REPLACE take the new node's zone as an optional last argument.
//
// CHANGE, CREATE and DROP respond once the change is in the cluster state, or after ChangeTimeout. They do not wait for
// the replicas to move, to build an index, or to check a constraint.
package textapi

import "time"

// ChangeTimeout is how long a node tries to get a change into the cluster state.
const ChangeTimeout = 3 * time.Second

// Values of ChangeResult.Code and IndexResult.Code.
const (
	Invalid     = "invalid"     // the command is malformed
	Refused     = "refused"     // the change is impossible now; nothing has changed
	Unavailable = "unavailable" // this node cannot make the change, but another may; nothing has changed
	Uncertain   = "uncertain"   // the change was proposed, and may still take effect
)

// The arguments of TOKENS.
const (
	TokensRequired = "required"
	TokensOptional = "optional"
)

// OneDisk is the response to ALONE.
type OneDisk struct {
	Shards []int `json:"shards"` // those that were waiting for a second disk
}
