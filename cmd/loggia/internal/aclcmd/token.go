package aclcmd

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
	"loggia/internal/printable"
)

const dependentsTimeout = 10 * time.Second

func Token(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Manage access tokens"}

	var r v1.TokenRequest
	create := &cobra.Command{
		Use:   "create NAME",
		Short: "Create an access token and show its secret once",
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			r.Name = args[0]
			t, err := cl.CreateToken(cmd.Context(), r)
			if err != nil {
				return err
			}

			if r.Principal != "" {
				checkName(cmd.Context(), env.UI, cl, r.Principal)
			}
			if t.Principal == "" {
				env.UI.Notef("note: %q is an operator token, which has all rights; "+
					"--principal limits a token to one principal's roles", t.Name)
			}
			found, err := lookup.Token(cmd.Context(), cl, t.Name)
			warnIfNameTaken(env.UI, "token", t.Name, t.ID, found, err)
			return env.UI.PrintSecret(t, output.Table{Rows: [][]string{{t.Secret}}})
		}),
	}
	create.Flags().StringVar(&r.Principal, "principal", "",
		"principal that the token acts as (default: you; an operator token has all rights)")
	create.Flags().StringVar(&r.TTL, "ttl", "", "lifetime, such as 30d (default: does not expire)")

	cmd.AddCommand(create,
		&cobra.Command{
			Use:   "list",
			Short: "List the access tokens",
			Args:  cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.Tokens(cmd.Context())
				if err != nil {
					return err
				}

				t := output.Table{Head: []string{"ID", "NAME", "PRINCIPAL", "CREATED", "EXPIRES", "NODE"}, Secondary: []string{"NODE"}}
				principals := describe.Labels(cmd.Context(), env.UI, cl, lookup.Principals)
				for _, k := range l.Value {
					expires := printable.Time(k.Expires)
					if k.Obstacle != "" {
						expires += " (" + k.Obstacle + ")"
					}
					t.Add(k.ID, k.Name, cmp.Or(principals.Label(k.Principal), "(operator)"), printable.Time(k.Created),
						expires, printable.Dash(k.Node))
				}
				return env.UI.Print(l.Value, t)
			}),
		},
		deleteTokenCommand(env),
	)
	return cmd
}

func deleteTokenCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete TOKEN",
		Short: "Revoke an access token, by name or id",
		Args:  cobra.ExactArgs(1),
		Long: `A name selects the token that has not expired, if there is one. The cluster removes expired tokens after
30 days, unless a mirror, a URL or a join token that they have created is still in use.

The last operator token cannot be revoked. Create another one first.`,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			id, err := lookup.Token(cmd.Context(), cl, args[0])
			if err != nil {
				return err
			}
			all, _ := cl.Tokens(cmd.Context()) // only for the warning; an operator may always list them
			if end := operatorAccessEnd(all.Value, id); end.After(time.Now()) {
				env.UI.Warnf("the last remaining operator token expires at %s; "+
					"to get another, run on a node: loggia operator issue-token --data DIR", printable.Time(end))
			}
			warnOfDependents(cmd.Context(), env.UI, cl, id)
			if err := env.UI.Confirm(cmd, "Permanently delete token "+args[0]+"?"); err != nil {
				return err
			}
			if err := cl.DeleteToken(cmd.Context(), id); err != nil {
				return err
			}
			env.UI.Report("Deleted token " + args[0] + ".")
			return nil
		}),
	}
	output.AddYesFlag(cmd)
	return cmd
}

// warnOfDependents names what stops working with a token. A failure does not stop the deletion, which may be urgent.
func warnOfDependents(ctx context.Context, ui *output.Printer, cl *client.Client, id string) {
	ctx, cancel := context.WithTimeout(ctx, dependentsTimeout)
	defer cancel()
	found, err := cl.TokenDependents(ctx, id)
	if err != nil && !errors.Is(err, gallery.ErrNotFound) { // the deletion reports an unknown token
		ui.Warnf("cannot tell which mirrors stop with this token: %v", err)
	}
	for _, m := range found.Mirrors {
		ui.Warnf("mirror %[1]s/%[2]s stops with this token; repeat its loggia mirror create with another token, and the settings in: "+
			"loggia mirror show %[1]s/%[2]s --subscription %[3]s", m.Gallery, m.Image, m.Subscription)
	}
	var others []string
	add := func(n int, noun, suffix string) {
		if n > 0 {
			others = append(others, printable.Count(n, noun)+suffix)
		}
	}
	add(found.HiddenMirrors, "mirror", " that you may not read")
	add(found.DownloadURLs, "download URL", "")
	add(found.SASURLs, "SAS URL", "")
	add(found.JoinTokens, "join token", "")
	if len(others) > 0 {
		ui.Warnf("deleting this token also ends %s", strings.Join(others, ", "))
	}
}

// operatorAccessEnd returns when the other operator tokens expire, if the one with an id is the last that never does.
// Otherwise it returns the zero time.
func operatorAccessEnd(all []v1.Token, id string) time.Time {
	var lastExpiry time.Time
	permanent := false
	for _, t := range all {
		switch {
		case t.Principal != "":
		case strings.EqualFold(t.ID, id):
			permanent = t.Expires.IsZero()
		case t.Expires.IsZero():
			return time.Time{}
		case t.Expires.After(lastExpiry):
			lastExpiry = t.Expires
		}
	}
	if !permanent {
		return time.Time{}
	}
	return lastExpiry
}

// warnIfNameTaken warns if another object already has the name of a newly created one, since names need not be unique.
// foundID and lookupErr are the result of looking up that name.
func warnIfNameTaken(ui *output.Printer, noun, name, newID, foundID string, lookupErr error) {
	if errors.Is(lookupErr, gallery.ErrConflict) || lookupErr == nil && foundID != newID {
		ui.Warnf("another %s named %q already exists; refer to the new one by its id, %s", noun, name, newID)
	}
}
