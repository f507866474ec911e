package bus

import "tandem/shard"

// AdoptPrivate publishes a list of private attributes, unless the node knows a later one.
func AdoptPrivate(node *Node, private shard.Private) {
	for old := node.Private.Load(); old.Revision < private.Revision; old = node.Private.Load() {
		node.Private.CompareAndSwap(old, &private)
	}
}
