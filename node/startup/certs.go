package startup

import (
	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/wire/certs"
)

// LoadCerts loads the node's certificates, if any are configured. It warns if the node is reachable without TLS.
func LoadCerts(node *bus.Node) (err error) {
	c := &node.Config
	node.Certs, err = certs.Start(c.Settings, config.Identity(*c), node.Log)
	if err != nil {
		return err
	}

	if !node.Certs.On() && !c.Insecure && !proc.OnLoopback(c.Listen) {
		node.InsecureReason = "the node listens at " + c.Listen + " without TLS: anyone who can connect can read " +
			"and write all users. Set --certs, or --insecure if the network is trusted"
		node.Log.Warn("this node accepts unauthenticated clients", "reason", node.InsecureReason)
	}
	return nil
}
