package state

import (
	"strings"

	"loggia/gallery"
)

var federatedCredentials = &table[gallery.FederatedCredential]{name: "federatedCredential",
	key: func(c *gallery.FederatedCredential) []byte { return key(string(c.Principal), strings.ToLower(c.Name)) }}

// FederatedCredentials returns the federated credentials of a service principal, ordered by name.
func (v *View) FederatedCredentials(id gallery.PrincipalID) []*gallery.FederatedCredential {
	return list(v, federatedCredentials, "id", key(id))
}
