package cluster

import (
	"encoding/binary"
	"slices"

	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"tandem/wire"
)

// upkeep has the kinds of frame that timers send, so that they belong to no request. Applied follows an Append to the
// same node, possibly after the response. Every other kind counts as a contact, also one that is added later, and so
// does a lease ping that responses wait for.
var upkeep = []wire.Kind{wire.Hello, wire.Ping, wire.LeasePing, wire.Raft, wire.Ask, wire.Applied, wire.Scrub,
	wire.Echo}

// UpkeepNames returns the names of the kinds of frame that Contacted ignores, unless they are urged.
func UpkeepNames() (names []string) {
	layouts := wire.NewCodec().Layouts()
	for _, kind := range upkeep {
		names = append(names, layouts[kind].Name)
	}
	return names
}

// tapFrames consumes the complete frames at the start of b, and returns the rest. If one is not upkeep, it fills the
// one slot of contacted.
func tapFrames(b []byte, contacted chan<- struct{}) []byte {
	const kindAt = wire.HeadSize + 1 // after the header of the body's array

	for len(b) > kindAt && b[0] == wire.Uint32Byte {
		size := wire.HeadSize + int(binary.BigEndian.Uint32(b[1:]))
		if size > len(b) {
			break
		}
		kind := wire.Kind(b[kindAt])
		if b[wire.HeadSize] == msgpcode.Array16 { // a header of three bytes, for 16 elements or more
			kind = wire.Kind(b[kindAt+2])
		}
		if !slices.Contains(upkeep, kind) || (kind == wire.LeasePing && isUrged(b[wire.HeadSize:size])) {
			select {
			case contacted <- struct{}{}:
			default:
			}
		}
		b = b[size:]
	}
	return b
}

// isUrged reports whether the body of a lease ping asks for a confirmation (rule R4).
func isUrged(body []byte) bool {
	var m wire.Message
	return wire.NewCodec().Decode(&m, body) == nil && m.Urged
}

// Contacted returns how many nodes have received a frame other than upkeep, from any process, since the last call. It
// needs OwnSettings.Tap.
func Contacted(own Own) (nodes int) {
	for _, contacted := range own.taps {
		if len(contacted) > 0 {
			<-contacted
			nodes++
		}
	}
	return nodes
}
