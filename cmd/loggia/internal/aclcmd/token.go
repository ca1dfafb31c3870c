package aclcmd

import (
	"cmp"
	"errors"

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
			found, err := lookup.Token(cmd.Context(), cl, t.Name)
			warnIfNameTaken(env.UI, "token", t.Name, t.ID, found, err)
			return env.UI.PrintSecret(t, output.Table{Rows: [][]string{{t.Secret}}})
		}),
	}
	create.Flags().StringVar(&r.Principal, "principal", "", "principal that the token acts as (default: you)")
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

				t := output.Table{Head: []string{"ID", "NAME", "PRINCIPAL", "CREATED", "EXPIRES"}}
				principals := describe.Labels(cmd.Context(), env.UI, cl, lookup.Principals)
				for _, k := range l.Value {
					t.Add(k.ID, k.Name, cmp.Or(principals.Label(k.Principal), "(operator)"), printable.Time(k.Created),
						printable.Time(k.Expires))
				}
				return env.UI.Print(l.Value, t)
			}),
		},
		&cobra.Command{
			Use:   "delete TOKEN",
			Short: "Revoke an access token, by name or id",
			Args:  cobra.ExactArgs(1),
			Long: `A name selects the token that has not expired, if there is one. The cluster removes expired tokens after
30 days, unless a mirror, a download URL or a join token that they have created is still in use.`,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				id, err := lookup.Token(cmd.Context(), cl, args[0])
				if err != nil {
					return err
				}
				return cl.DeleteToken(cmd.Context(), id)
			}),
		},
	)
	return cmd
}

// warnIfNameTaken warns if another object already has the name of a newly created one, since names need not be unique.
// foundID and lookupErr are the result of looking up that name.
func warnIfNameTaken(ui *output.Printer, noun, name, newID, foundID string, lookupErr error) {
	if errors.Is(lookupErr, gallery.ErrConflict) || lookupErr == nil && foundID != newID {
		ui.Warnf("another %s named %q already exists; refer to the new one by its id, %s", noun, name, newID)
	}
}
