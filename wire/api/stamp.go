package api

const (
	// StampHeader has a stamp from a gateway. A write that repeats it expires shard.StampLife after it was issued.
	StampHeader = "Tandem-Stamp"

	// NoStamp is the StampHeader of a request that asks for a stamp. It counts as expired.
	NoStamp = "new"
)
