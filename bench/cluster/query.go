package cluster

import (
	"fmt"

	"tandem/bench/cluster/textport"
)

// CertsVariable is the environment variable that names a certificate directory made by "node certs init". If it is set,
// queries use TLS, and each process that bench starts gets the certificate in the subdirectory named after the process.
const CertsVariable = textport.CertsVariable

// AskLine sends a one-line command to a node and returns its one-line response.
func AskLine(addr, line string) (string, error) {
	return textport.Query(addr, line)
}

// Digest is a node's response to DIGEST.
type Digest struct {
	Shard  int
	Role   string
	Users  uint64
	LSN    uint64
	Digest string
	Error  string
}

// AskDigest queries a node for the digest of a shard. A failure is reported in Digest.Error.
func AskDigest(addr string, shard int) Digest {
	d, err := textport.QueryJSON[Digest](addr, fmt.Sprintf("DIGEST %d", shard))
	if err != nil {
		d.Error = err.Error()
	}
	return d
}
