package wire

import (
	"bytes"

	"github.com/vmihailenco/msgpack/v5"
)

// Codec encodes and decodes the frames of one protocol version. It is immutable and safe for concurrent use, unless it
// comes from WithBuffers.
type Codec struct {
	minVersion, maxVersion uint64    // the versions that this side supports
	version                uint64    // the version in use
	layouts                [][]field // indexed by kind; includes the fields of all versions
	buffers                *buffers  // scratch memory for all frames; nil to allocate it for each frame
}

// buffers is the scratch memory of a codec. It carries no state from one frame to the next.
type buffers struct {
	out     bytes.Buffer
	encoder *msgpack.Encoder // writes to out; nil before the first frame
	decoder decoder
}

// NewCodec returns the codec to use until the handshake is complete. It works with any peer, because the Hello and
// Error frames and the greeting in a Welcome frame are the same in every version. Later versions may only append
// elements to the greeting.
func NewCodec() Codec {
	return Codec{minVersion: Least, maxVersion: Most, version: Most, layouts: layouts}
}

// Agree returns the codec for the highest version that both this side and the sender of g support. It returns false if
// there is no such version.
func (c Codec) Agree(g Greeting) (Codec, bool) {
	version := min(c.maxVersion, g.Most)
	overlaps := g.Least <= c.maxVersion && g.Most >= c.minVersion
	return Codec{c.minVersion, c.maxVersion, version, c.layouts, c.buffers}, overlaps
}

// As returns the codec for a version that has already been negotiated.
func (c Codec) As(version uint64) Codec {
	return Codec{c.minVersion, c.maxVersion, version, c.layouts, c.buffers}
}

// WithBuffers returns a codec that reuses its scratch memory for all frames. Only one goroutine may use it.
func (c Codec) WithBuffers() Codec {
	return Codec{c.minVersion, c.maxVersion, c.version, c.layouts, &buffers{}}
}

// Version returns the protocol version in use.
func (c Codec) Version() uint64 { return c.version }

// buffersOrNew returns b, or new buffers if b is nil.
func buffersOrNew(b *buffers) *buffers {
	if b == nil {
		return &buffers{}
	}
	return b
}
