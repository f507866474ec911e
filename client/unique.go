package client

import (
	"context"

	"tandem/client/httpapi"
)

// UniqueFields returns the fields that have a unique constraint, such as "email" and "attributes.username". A program
// that relies on one can check for it at its start. A constraint is listed from its creation, so also while the nodes
// are still checking the existing users, or have found duplicates among them. Options follow the field, as in
// "email+ignore-case+per-group".
//
// The direct transport fails with [ErrNeedsGateway].
func (c Client) UniqueFields(ctx context.Context) ([]string, error) {
	t, isREST := c.transport.(restTransport)
	if !isREST {
		return nil, Error{Class: ErrNeedsGateway, Detail: "listing the unique fields needs a URL with http:// or https://"}
	}

	callCtx, release := untilClosed(ctx, t)
	defer release()

	fields, err := httpapi.ReadUniqueFields(httpapi.WithContext(callCtx, t.gateways))

	return fields, publicError(ctx, c.life, err)
}
