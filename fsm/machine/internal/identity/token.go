package identity

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

func accessTokenPut(e *apply.Entry, c *command.AccessTokenPut) (*gallery.AccessToken, error) {
	if e.AccessToken(c.Token.ID) != nil || e.AccessTokenByHash(c.Token.Hash) != nil {
		return nil, apply.Fail(gallery.ErrConflict, string(c.Token.ID), "the token exists already")
	}
	row := c.Token
	if row.Owner != "" && e.View.Principal(row.Owner) == nil {
		return nil, apply.Invalid(string(row.ID), "owner", "no principal %s", row.Owner)
	}
	row.Created = e.Now()
	row.Expires = row.Expires.UTC()
	state.Put(e.Tx, &row)
	return &row, nil
}

func accessTokenDelete(e *apply.Entry, c *command.AccessTokenDelete) (*apply.None, error) {
	row := e.AccessToken(c.ID)
	if row == nil {
		return nil, apply.NotFound("access token", c.ID)
	}
	return nil, DeleteAccessTokens(e.Tx, row)
}

// DeleteAccessTokens deletes tokens, unless they include the last valid operator token.
func DeleteAccessTokens(tx *state.Tx, rows ...*gallery.AccessToken) error {
	if apply.Knows(tx.View, feature.LastOperatorToken) {
		if err := tx.CheckOperatorRemains(tx.Now(), rows...); err != nil {
			return err
		}
	}
	for _, row := range rows {
		state.Delete(tx, row)
	}
	return nil
}

func joinTokenPut(e *apply.Entry, c *command.JoinTokenPut) (*gallery.JoinToken, error) {
	if e.JoinToken(c.Token.ID) != nil {
		return nil, apply.Fail(gallery.ErrConflict, string(c.Token.ID), "the token exists already")
	}
	row := c.Token
	if e.Knows(feature.NodeJoinTerms) {
		e.AddNote(fmt.Sprintf("region %s, seat %s, until %s", row.Region, row.Seat, row.Expires.UTC().Format(time.RFC3339)))
		row.Generation = e.Cluster().Generation
		row.CA = digest.Of(e.Cluster().CurrentKeys().CA.ForNodes().Cert)
	}
	row.Created = e.Now()
	row.Expires = row.Expires.UTC()
	state.Put(e.Tx, &row)
	return &row, nil
}

func joinTokenDelete(e *apply.Entry, c *command.JoinTokenDelete) (*apply.None, error) {
	row := e.JoinToken(c.ID)
	if row == nil {
		return nil, apply.NotFound("join token", c.ID)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func expireTokens(e *apply.Entry, _ *command.ExpireTokens) (*command.Expired, error) {
	if apply.ExpiryHeld(e.View) {
		return &command.Expired{}, nil
	}
	tokens := e.ExpiredTokens(e.Now(), command.MaxExpired)
	for _, t := range tokens.Access {
		state.Delete(e.Tx, t)
	}
	for _, t := range tokens.NodeJoins {
		state.Delete(e.Tx, t)
	}
	for _, t := range tokens.HostJoins {
		state.Delete(e.Tx, t)
	}
	return &command.Expired{Count: tokens.Len(), More: tokens.Len() == command.MaxExpired}, nil
}

func issuerPut(e *apply.Entry, c *command.IssuerPut) (*gallery.Issuer, error) {
	row := c.Issuer
	name := string(row.ID)
	old := e.Issuer(row.ID)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	row.Created = e.Now()
	if old != nil {
		if err := row.CheckUpdate(old); err != nil {
			return nil, apply.WithResource(err, name)
		}
		row.Created = old.Created
	}
	if err := checkIssuer(e.View, &row); err != nil {
		return nil, err
	}
	row.ETag, row.Updated = e.Index(), e.Now()
	state.Put(e.Tx, &row)
	return &row, nil
}

func checkIssuer(view *state.View, row *gallery.Issuer) error {
	name := string(row.ID)
	if view.Tenant(row.Tenant) == nil {
		return apply.Invalid(name, "tenant", "no tenant %s", row.Tenant)
	}
	for _, o := range view.Issuers() {
		if o.ID == row.ID {
			continue
		}
		if strings.EqualFold(o.Name, row.Name) {
			return apply.Conflict(name, "name", "already used by another issuer")
		}
		if o.URL == row.URL && o.ClientID == row.ClientID {
			return apply.Conflict(name, "url", "issuer "+o.Name+" has it with this client id")
		}
	}
	return nil
}

func issuerDelete(e *apply.Entry, c *command.IssuerDelete) (*apply.None, error) {
	row := e.Issuer(c.ID)
	if row == nil {
		return nil, apply.NotFound("issuer", c.ID)
	}
	if err := apply.CheckPrecondition(c.If, string(c.ID), row.ETag); err != nil {
		return nil, err
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func signingKeyPut(e *apply.Entry, c *command.SigningKeyPut) (*gallery.SigningKey, error) {
	row := c.Key
	row.Created = e.Now()
	row.NotBefore = row.NotBefore.UTC()
	row.Retires = row.Retires.UTC()
	old := e.SigningKey(row.ID)
	if old == nil {
		noteSigningKey(e, row.ID, "add, signs from "+row.NotBefore.Format(time.RFC3339))
		state.Put(e.Tx, &row)
		return &row, nil
	}
	noteSigningKey(e, row.ID, "schedule its retirement")
	row.Created = old.Created
	if !bytes.Equal(row.Public, old.Public) || !bytes.Equal(row.Private, old.Private) || !row.NotBefore.Equal(old.NotBefore) {
		return nil, apply.Fail(gallery.ErrImmutable, row.ID, "of a signing key only the retirement changes")
	}
	if !old.Retires.IsZero() && (row.Retires.IsZero() || row.Retires.After(old.Retires)) {
		return nil, apply.Fail(gallery.ErrConflict, row.ID, "it retires on %s, and not later", old.Retires.Format("2006-01-02T15:04:05Z"))
	}
	state.Put(e.Tx, &row)
	return &row, nil
}

func signingKeyDelete(e *apply.Entry, c *command.SigningKeyDelete) (*apply.None, error) {
	row := e.SigningKey(c.ID)
	if row == nil {
		return nil, apply.NotFound("signing key", c.ID)
	}
	noteSigningKey(e, c.ID, "retire")
	if !c.Force && (row.Retires.IsZero() || e.Now().Before(row.Retires)) {
		return nil, apply.Fail(gallery.ErrInUse, c.ID, "the key has not retired")
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func noteSigningKey(e *apply.Entry, id, step string) {
	if e.Knows(feature.RotationNotes) {
		e.AddNote("signing key " + id + ": " + step)
	}
}
