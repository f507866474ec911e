package proc

import (
	"context"
	"net/netip"

	"tandem/wire/host"
)

// This file keeps the names from the first release that have since moved.

// Deprecated: use host.ErrName.
var ErrName = host.ErrName

// Deprecated: use host.Lookup.
type Lookup = host.Lookup

// Deprecated: use host.Names.
type Names = host.Names

// Deprecated: use host.Clock.
func Clock() int64 { return host.Clock() }

// Deprecated: use host.LetOthersGo.
func LetOthersGo[T any](queue chan T) { host.LetOthersGo(queue) }

// Deprecated: use host.NewNames.
func NewNames(address string, lookup host.Lookup) host.Names { return host.NewNames(address, lookup) }

// Deprecated: use host.RunNames.
func RunNames(n host.Names) { host.RunNames(context.Background(), n) }

// Deprecated: use host.AskNameServer.
func AskNameServer(ctx context.Context, name string) ([]netip.Addr, error) {
	return host.AskNameServer(ctx, name)
}
