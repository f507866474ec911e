package startup

import (
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/wire/certs"
)

// LoadCerts loads the node's certificates, if any are configured.
func LoadCerts(node *bus.Node) (err error) {
	node.Certs, err = certs.Start(node.Config.Settings, config.Identity(node.Config), node.Log)
	return err
}
