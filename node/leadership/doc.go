// Package leadership runs the loops that decide which node leads a shard.
//
// [RunViewService] drives views.Step, the Raft group that stores the views. [RunLeases] drives lease.Step for each
// neighbour, which exchanges leases and proposes views. [RunBroadcast] sends the views to the gateways. [HandOver]
// transfers leadership before the node stops. [RunConsent] says whether a drained node may be removed.
package leadership
