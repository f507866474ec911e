package server

import (
	"fmt"
	"slices"
	"strings"

	"tandem/internal/capability"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
)

// errCannotHide ends or refuses the connection of a client that would treat private attributes like any others.
var errCannotHide = fmt.Errorf("the cluster has private attributes, which need protocol version %d; upgrade this "+
	"gateway or client", capability.PrivateAttributes)

// announcePrivate puts the list of private attributes ahead of the responses from waiting[first] on (rule R86).
func announcePrivate(codec wire.Codec, waiting []bus.Responses, first int, private *shard.Private) (
	[]bus.Responses, error) {
	switch {
	case codec.Version() >= capability.PrivateAttributes:
		m := &wire.Message{Kind: wire.Private, Revision: private.Revision, Text: strings.Join(private.Keys, " ")}
		uncounted := make(chan struct{}) // exempts the frame from the limits on unread responses
		return slices.Insert(waiting, first, bus.Responses{Frames: codec.AppendFrame(nil, m), Sent: uncounted}), nil
	case len(private.Keys) > 0:
		return nil, errCannotHide
	}

	return waiting, nil
}
