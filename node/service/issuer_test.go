package service_test

import (
	"errors"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

var corp = gallery.Issuer{Name: "corp", URL: "https://login.example.org", ClientID: "loggia"}

func addExternalUser(t *testing.T, c *memservice.Cluster, subject, name, userName string) gallery.Principal {
	t.Helper()
	p, err := c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindUser, Name: name, UserName: userName,
		External: &gallery.ExternalIdentity{Issuer: "corp", Subject: subject}}, false)
	c.Must(nil, err)
	return p.Principal
}

func TestIssuerUpdateKeepsPrincipals(t *testing.T) {
	c := memservice.New(t)
	c.Must(c.Identity.CreateIssuer(c.Operator, corp))
	update := func(sameSubjects bool, change func(*gallery.Issuer)) error {
		_, err := c.Identity.UpdateIssuer(c.Operator, "corp", sameSubjects, change)
		return err
	}
	c.Must(nil, update(false, func(i *gallery.Issuer) { i.URL += "/no-users-yet" }))
	alice := addExternalUser(t, c, "1", "Alice", "alice")
	c.Must(nil, update(false, func(i *gallery.Issuer) { i.NameClaim, i.ClientID, i.UserClaim = "email", "other", "sub" }))
	for _, change := range []func(*gallery.Issuer){
		func(i *gallery.Issuer) { i.URL = "https://moved.example.org" },
		func(i *gallery.Issuer) { i.UserClaim = "oid" },
	} {
		if err := update(false, change); !errors.Is(err, gallery.ErrConflict) {
			t.Errorf("without confirmation: %v", err)
		}
		c.Must(nil, update(true, change))
	}
	if err := update(true, func(i *gallery.Issuer) { i.URL = "http://plain.example.org" }); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("plain HTTP: %v", err)
	}
	if i := c.Machine.View().Issuer(alice.External.Issuer); i.URL != "https://moved.example.org" || i.NameClaim != "email" {
		t.Errorf("got %+v", i)
	}
	_, err := c.Identity.UpdateIssuer(c.As("", "Contributor", "/"), "corp", true, func(*gallery.Issuer) {})
	if !errors.Is(err, gallery.ErrForbidden) {
		t.Errorf("without the right to write principals: %v", err)
	}
}

func TestOnlyAdoptionReconnectsPrincipals(t *testing.T) {
	c := memservice.New(t)
	c.AddTenant("other")
	c.Must(c.Identity.CreateIssuer(c.Operator, corp))
	adopting := corp
	adopting.ID = addExternalUser(t, c, "1", "Alice", "alice").External.Issuer
	if _, err := c.Identity.CreateIssuer(c.Operator, adopting); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("an issuer that exists: %v", err)
	}
	c.Must(nil, c.Identity.DeleteIssuer(c.Operator, "corp"))
	c.Must(c.Identity.CreateIssuer(c.Operator, corp))
	if alice, err := c.Identity.Principal(c.Operator, "alice"); err != nil || alice.IssuerName != "" {
		t.Errorf("after a plain add: %+v, %v", alice, err)
	}
	c.Must(nil, c.Identity.DeleteIssuer(c.Operator, "corp"))

	foreign := adopting
	foreign.Tenant = "other"
	if _, err := c.Identity.CreateIssuer(c.Operator, foreign); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("another tenant: %v", err)
	}
	if _, err := c.Identity.CreateIssuer(c.As("", "Contributor", "/"), adopting); !errors.Is(err, gallery.ErrForbidden) {
		t.Errorf("without the right to write principals: %v", err)
	}
	c.Must(c.Identity.CreateIssuer(c.Operator, adopting))
	if alice, err := c.Identity.Principal(c.Operator, "alice"); err != nil || alice.IssuerName != "corp" {
		t.Errorf("after the adoption: %+v, %v", alice, err)
	}
}

func TestUserNameThatAnotherAccountUses(t *testing.T) {
	for name, rival := range map[string]struct {
		name, userName, loginName string
		ambiguous                 bool
	}{
		"created again":                    {"A. Smith", "", "ALICE", true},
		"renamed":                          {"Bob", "bob", "alice", true},
		"created again, name not recorded": {"Alice Smith", "", "", true},
		"created in advance":               {"alice", "", "", true},
		"a namesake":                       {"Alice Smith", "", "asmith", false},
		"a display name":                   {"alice", "mallory", "", false},
	} {
		c := memservice.New(t)
		c.Must(c.Identity.CreateIssuer(c.Operator, corp))
		owner, other := addExternalUser(t, c, "old", "Alice Smith", "alice"), addExternalUser(t, c, "new", rival.name, rival.userName)
		c.Apply(&command.PrincipalLoginName{ID: other.ID, Name: rival.loginName})
		_, err := c.Identity.PatchPrincipal(c.Operator, "alice", nil, new(true))
		if rival.ambiguous != errors.Is(err, gallery.ErrConflict) || rival.ambiguous == c.Machine.View().Principal(owner.ID).Disabled ||
			err != nil && !strings.Contains(err.Error(), string(other.ID)) {
			t.Errorf("%s: %v", name, err)
		}

		c.Must(nil, c.Identity.DeletePrincipal(c.Operator, string(owner.ID)))
		if _, err := c.Identity.Principal(c.Operator, "alice"); !errors.Is(err, gallery.ErrNotFound) {
			t.Errorf("%s: a name that the user controls selects it: %v", name, err)
		}
		c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: gallery.KindGroup, Name: "alice"}, false))
		if _, err := c.Identity.Principal(c.Operator, "alice"); err != nil {
			t.Errorf("%s: a user blocks the name of a group: %v", name, err)
		}
	}
}
