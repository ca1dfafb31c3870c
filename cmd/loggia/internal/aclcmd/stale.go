package aclcmd

import (
	"context"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
)

// checkName looks a principal up for warnIfStale. It returns the zero value if the caller may not read principals.
func checkName(ctx context.Context, ui *output.Printer, cl *client.Client, name string) v1.Principal {
	p, _ := cl.Principal(ctx, name)
	warnIfStale(ui, name, p)
	return p
}

// warnIfStale warns if a name has selected a principal that is probably not the one in use under that name.
func warnIfStale(ui *output.Printer, name string, p v1.Principal) {
	switch {
	case p.IssuerRemoved:
		ui.Warnf("%s belongs to a removed issuer, so this does not affect logins; see loggia acl principal list", name)
	case p.LoginName != "" && strings.EqualFold(name, p.UserName):
		ui.Warnf("%s is the user %s, who last logged in as %q", name, p.ID, p.LoginName)
	}
}

// warnIfRecreated warns if a deleted user gets a new principal by logging in.
func warnIfRecreated(ctx context.Context, ui *output.Printer, cl *client.Client, deleted v1.Principal) {
	if deleted.Kind != "User" || deleted.Issuer == "" {
		return
	}
	issuers, _ := cl.Issuers(ctx)
	if slices.ContainsFunc(issuers.Value, func(i v1.Issuer) bool { return i.Name == deleted.Issuer && i.AutoCreate }) {
		ui.Warnf("if the account still exists at %s, its next login creates the user again, with the roles of its groups; "+
			"to keep somebody out, disable the user instead", deleted.Issuer)
	}
}
