package service

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/node/controller/controllertest"
)

func TestEventNotes(t *testing.T) {
	const (
		alice, staff, stranger = "00000001-0000-4000-8000-000000000001", "00000001-0000-4000-8000-000000000002",
			"00000001-0000-4000-8000-000000000003"
		otherTenant = "00000002-0000-4000-8000-000000000001"
	)
	c := controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion)
	c.Do(&command.TenantPut{Tenant: gallery.Tenant{ID: otherTenant, Name: "other"}})
	for _, p := range []gallery.Principal{
		{ID: alice, Tenant: controllertest.Tenant, Kind: gallery.KindUser, Name: "Alice", UserName: "alice@example.org"},
		{ID: staff, Tenant: controllertest.Tenant, Kind: gallery.KindGroup, Name: "staff"},
		{ID: stranger, Tenant: otherTenant, Kind: gallery.KindGroup, Name: "private"},
	} {
		c.Do(&command.PrincipalPut{Principal: p})
	}
	v := c.View()
	assign := func(to gallery.PrincipalID, scope string) command.Command {
		return &command.AssignmentPut{
			Assignment: gallery.RoleAssignment{Tenant: controllertest.Tenant, Principal: to, Role: rbac.ImagePublisher, Scope: scope},
		}
	}
	const role = `role "Image Publisher" (` + rbac.ImagePublisher + "), "
	for want, change := range map[string]command.Command{
		`disable: principal "alice@example.org"`:                             &command.PrincipalSetDisabled{ID: alice, Disabled: true},
		`enable: principal "alice@example.org"`:                              &command.PrincipalSetDisabled{ID: alice},
		`principal "alice@example.org" leaves group "staff" (` + staff + ")": &command.PrincipalSetMember{ID: alice, Group: staff},
		`principal "alice@example.org" joins principal ` + stranger:          &command.PrincipalSetMember{ID: alice, Group: stranger, Member: true},
		string(role) + `group "staff" (` + staff + "), scope g/i/stable":     assign(staff, v.Image(controllertest.Image).Scope()+"/channels/stable"),
		string(role) + "principal " + stranger + ", scope /":                 assign(stranger, "/"),
		`create: destination "siem"`:                                         &command.DiagnosticPut{Setting: gallery.DiagnosticSetting{Scope: "/", Name: "a", Destination: "siem"}},
		"create":                                                             &command.MirrorPut{Mirror: gallery.Mirror{Image: controllertest.Image}},
		"rate 10 MiB/s":                                                      &command.LimitPut{Limit: gallery.Limit{Key: gallery.LimitKey{From: "a"}, Rate: 10 << 20}},
		"store a/main, drain":                                                &command.StoreDrain{ID: controllertest.Store(1)},
		"":                                                                   &command.ChannelDelete{},
	} {
		if got := eventNote(v, change); got != want {
			t.Errorf("%s: got %q, want %q", change.Kind(), got, want)
		}
	}
}
