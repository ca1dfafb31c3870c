package apply

import (
	"testing"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

func TestUserNameThatAnotherAccountUses(t *testing.T) {
	c, ctx := newFurnishedCluster(t), t.Context()
	c.Must(c.Client.CreatePrincipal(ctx, v1.PrincipalRequest{Kind: "User", Name: "A", UserName: "alice", Issuer: "corp", Subject: "old"}))
	current, err := c.Client.CreatePrincipal(ctx, v1.PrincipalRequest{Kind: "User", Name: "B", Issuer: "corp", Subject: "new"})
	c.Must(nil, err)
	c.Apply(&command.PrincipalLoginName{ID: gallery.PrincipalID(current.ID), Name: "alice"})
	file := prod("assignments: {alice: [Reader]}")
	c.refuses(file, false, `2 principals have the name "alice"`)
	c.apply("principals: {alice: {kind: User, issuer: corp, subject: new}}\n"+file, false)
	if n := len(c.Machine.View().AssignmentsOf(gallery.PrincipalID(current.ID))); n != 1 {
		t.Errorf("the declared user has %d roles", n)
	}
}
