package client

import (
	"context"

	"tandem/client/httpapi"
)

// PrivateKeys returns the keys of the private attributes. A program that stores secrets can check for them at its
// start. The direct transport fails with [ErrNeedsGateway].
func (c Client) PrivateKeys(ctx context.Context) ([]string, error) {
	t, isREST := c.transport.(restTransport)
	if !isREST {
		return nil, Error{Class: ErrNeedsGateway, Detail: "listing private keys needs a URL with http:// or https://"}
	}

	callCtx, release := untilClosed(ctx, t)
	defer release()
	keys, err := httpapi.PrivateKeys(httpapi.WithContext(callCtx, t.gateways))

	return keys, publicError(ctx, c.life, err)
}
