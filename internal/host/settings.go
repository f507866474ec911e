package host

import "errors"

// ErrSettings is wrapped by every error for an invalid setting.
var ErrSettings = errors.New("bad settings")

// Member is a node in the ring.
type Member struct{ Name, Address string }
