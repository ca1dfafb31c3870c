package client

import (
	"context"

	"loggia/api/v1"
)

// Signatures lists the signatures of a version, oldest first. v is a version number.
func (c *Client) Signatures(ctx context.Context, g, i, v string) (v1.List[v1.Signature], error) {
	return fetch[v1.List[v1.Signature]](ctx, c, versionPath(g, i, v, "signatures"), nil)
}

// AddSignature attaches a Sigstore bundle of the version's statement. Attaching it again changes nothing.
func (c *Client) AddSignature(ctx context.Context, g, i, v string, s v1.Signature) (v1.Signature, error) {
	return send[v1.Signature](ctx, c, post, versionPath(g, i, v, "signatures"), s)
}

// DeleteSignature removes a signature by its id.
func (c *Client) DeleteSignature(ctx context.Context, g, i, v, id string) error {
	return c.do(ctx, call{method: remove, path: versionPath(g, i, v, "signatures", id)})
}
