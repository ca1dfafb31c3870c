package machine

import (
	"bytes"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func issuerPut(e *entry, c *command.IssuerPut) (*gallery.Issuer, error) {
	row := c.Issuer
	name := string(row.ID)
	old := e.Issuer(row.ID)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := checkPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	row.Created = e.Now()
	if old != nil {
		if err := row.CheckUpdate(old); err != nil {
			return nil, withResource(err, name)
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
		return invalid(name, "tenant", "no tenant %s", row.Tenant)
	}
	for _, o := range view.Issuers() {
		if o.ID == row.ID {
			continue
		}
		if strings.EqualFold(o.Name, row.Name) {
			return conflict(name, "name", "already used by another issuer")
		}
		if o.URL == row.URL && o.ClientID == row.ClientID {
			return conflict(name, "url", "issuer "+o.Name+" has it with this client id")
		}
	}
	return nil
}

func issuerDelete(e *entry, c *command.IssuerDelete) (*none, error) {
	row := e.Issuer(c.ID)
	if row == nil {
		return nil, notFound("issuer", c.ID)
	}
	if err := checkPrecondition(c.If, string(c.ID), row.ETag); err != nil {
		return nil, err
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func signingKeyPut(e *entry, c *command.SigningKeyPut) (*gallery.SigningKey, error) {
	row := c.Key
	row.Created, row.NotBefore, row.Retires = e.Now(), row.NotBefore.UTC(), row.Retires.UTC()
	old := e.SigningKey(row.ID)
	if old == nil {
		state.Put(e.Tx, &row)
		return &row, nil
	}
	row.Created = old.Created
	if !bytes.Equal(row.Public, old.Public) || !bytes.Equal(row.Private, old.Private) || !row.NotBefore.Equal(old.NotBefore) {
		return nil, fail(gallery.ErrImmutable, row.ID, "of a signing key only the retirement changes")
	}
	if !old.Retires.IsZero() && (row.Retires.IsZero() || row.Retires.After(old.Retires)) {
		return nil, fail(gallery.ErrConflict, row.ID, "it retires on %s, and not later", old.Retires.Format("2006-01-02T15:04:05Z"))
	}
	state.Put(e.Tx, &row)
	return &row, nil
}

func signingKeyDelete(e *entry, c *command.SigningKeyDelete) (*none, error) {
	row := e.SigningKey(c.ID)
	if row == nil {
		return nil, notFound("signing key", c.ID)
	}
	if !c.Force && (row.Retires.IsZero() || e.Now().Before(row.Retires)) {
		return nil, fail(gallery.ErrInUse, c.ID, "the key has not retired")
	}
	state.Delete(e.Tx, row)
	return nil, nil
}
