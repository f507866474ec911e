package shard

// The names that the first release exported for things that have been renamed since.

// Deprecated: use DiskError.
const DiskTrouble = DiskError

// Deprecated: use DiskLookEvery.
const PulseEvery = DiskLookEvery

// Deprecated: use ShardOf.
func Place(l Layout, id string) (shard int, bucket byte) {
	return ShardOf(l, id)
}

// Deprecated: use InitialView.
func BirthView(l Layout, s int) View {
	return InitialView(l, s)
}
