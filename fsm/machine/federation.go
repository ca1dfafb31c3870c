package machine

import (
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func federatedPut(e *entry, c *command.FederatedPut) (*gallery.FederatedCredential, error) {
	row := c.Credential
	principal := e.View.Principal(row.Principal)
	if principal == nil {
		return nil, notFound("principal", row.Principal)
	}
	if principal.Kind != gallery.KindServicePrincipal {
		return nil, fail(gallery.ErrNotAllowed, principal.Name, "only service principals have federated credentials")
	}
	others := 0
	for _, other := range e.FederatedCredentials(row.Principal) {
		if strings.EqualFold(other.Name, row.Name) {
			continue
		}
		if others++; other.Issuer == row.Issuer && other.Subject == row.Subject && other.Audience == row.Audience {
			return nil, fail(gallery.ErrConflict, principal.Name,
				"its federated credential %s has the same issuer, subject and audience", other.Name)
		}
	}
	if others >= gallery.MaxFederatedCredentials {
		return nil, fail(gallery.ErrQuota, principal.Name,
			"a service principal can have at most %d federated credentials", gallery.MaxFederatedCredentials)
	}
	row.Created, row.CreatedBy = e.Now(), e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func federatedDelete(e *entry, c *command.FederatedDelete) (*none, error) {
	for _, row := range e.FederatedCredentials(c.Principal) {
		if strings.EqualFold(row.Name, c.Name) {
			state.Delete(e.Tx, row)
			return nil, nil
		}
	}
	return nil, notFound("federated credential", c.Name)
}
