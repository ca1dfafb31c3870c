// Package aclcmd implements loggia acl and token.
package aclcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clientsecret"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func ACL(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "acl", Short: "Manage principals, groups, roles and OIDC providers"}
	cmd.AddCommand(bootstrapCommand(env), principalCommand(env), groupCommand(env), roleCommand(env),
		issuerCommand(env), keysCommand(env), tenantCommand(env), subscriptionCommand(env))
	return cmd
}

func keysCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "keys", Short: "Manage the keys that sign access tokens"}
	cmd.AddCommand(&cobra.Command{
		Use:   "replace",
		Short: "Replace all signing keys, for example after a compromise",
		Args:  cobra.NoArgs,
		Long: `Create a new signing key and delete all others. All tokens signed with the old keys become invalid, so
users must log in again. Keys also rotate automatically every 30 days.`,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error { return cl.ReplaceKeys(cmd.Context()) }),
	})
	return cmd
}

func bootstrapCommand(env *cli.Env) *cobra.Command {
	r := v1.BootstrapRequest{}
	cmd := &cobra.Command{
		Use:   "bootstrap",
		Short: "Create the first service principal with the Owner role",
		Args:  cobra.NoArgs,
		Long: `Create the cluster's first service principal and make it Owner at the root scope. This works only once.
The secret is printed only now, as shell assignments or, with -o json, as an object.

    eval "$(loggia acl bootstrap)"
    az login --service-principal -u "$LOGGIA_CLIENT_ID" -p "$LOGGIA_CLIENT_SECRET" --tenant adfs`,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			b, err := bootstrap(cmd, cl, r)
			if err != nil {
				return err
			}
			env.UI.ProtectOutput()
			if env.UI.PrintsTables() {
				return writeEnvironment(env.UI.Out, b)
			}
			return env.UI.Print(b, output.Table{})
		}),
	}
	cmd.Flags().StringVar(&r.Name, "name", "owner", "display name")
	return cmd
}

func bootstrap(cmd *cobra.Command, cl *client.Client, r v1.BootstrapRequest) (v1.Bootstrap, error) {
	r.Secret = clientsecret.New()
	b, err := cl.Bootstrap(cmd.Context(), r)
	b.ClientSecret = r.Secret
	return b, err
}

func writeEnvironment(w io.Writer, b v1.Bootstrap) error {
	for _, e := range describe.OwnerVariables(b) {
		if _, err := fmt.Fprintf(w, "export %s=%s\n", e[0], output.ShellQuote(e[1])); err != nil {
			return err
		}
	}
	return nil
}

func principalTable(list ...v1.Principal) output.Table {
	t := output.Table{Head: []string{"ID", "KIND", "NAME", "CLIENT ID", "ISSUER", "STATE"}}
	for _, p := range list {
		state := "enabled"
		name := p.Name
		if p.Disabled {
			state = "disabled"
		}
		if p.UserName != "" {
			name += " (" + p.UserName + ")"
		}
		if p.LoginName != "" {
			name += ", logs in as " + p.LoginName
		}
		if p.IssuerRemoved {
			state += ", issuer removed"
		}
		t.Add(p.ID, p.Kind, name, printable.Dash(p.ClientID), printable.Dash(p.Issuer), state)
	}
	return t
}

// principalKinds maps the values of --kind to the API's kinds.
var principalKinds = map[string]string{"service": "ServicePrincipal", "serviceprincipal": "ServicePrincipal",
	"user": "User", "group": "Group"}

func principalKind(s string) (string, error) {
	if k, ok := principalKinds[strings.ToLower(s)]; ok || s == "" {
		return k, nil
	}
	return "", clierr.Usagef("--kind: %q: must be service, user or group", s)
}

func principalCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "principal",
		Short: "Manage users, groups and service principals",
		Long:  "Users, groups and service principals. PRINCIPAL is a name, a user name, an object id or a client id.",
	}

	var kind string
	list := &cobra.Command{
		Use:   "list",
		Short: "List principals",
		Args:  cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			k, err := principalKind(kind)
			if err != nil {
				return err
			}
			l, err := cl.Principals(cmd.Context(), k)
			return output.PrintAll(env.UI, principalTable, l.Value, err)
		}),
	}
	list.Flags().StringVar(&kind, "kind", "", "service, user or group")

	cmd.AddCommand(createPrincipalCommand(env), list, showPrincipalCommand(env),
		switchCommand(env, "disable", "Disable a principal and reject its tokens", true),
		switchCommand(env, "enable", "Enable a disabled principal", false),
		&cobra.Command{
			Use:   "delete PRINCIPAL",
			Short: "Delete a principal and its role assignments",
			Args:  cobra.ExactArgs(1),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				return cl.DeletePrincipal(cmd.Context(), args[0])
			}),
		}, secretCommand(env), keyCommand(env), federationCommand(env))
	return cmd
}

func createPrincipalCommand(env *cli.Env) *cobra.Command {
	var r v1.PrincipalRequest
	var kind, ttl string
	var secret bool
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a service principal, a user or a group",
		Args:  cobra.ExactArgs(1),
		Long: `Create a principal. A service principal gets a client secret, which is shown only once. Users and groups
come from an external OIDC provider: --subject is the user's subject, or the group's value in the group claim.`,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			k, err := principalKind(kind)
			if err != nil {
				return err
			}
			r.Name = args[0]
			r.Kind = k

			p, err := cl.CreatePrincipal(cmd.Context(), r)
			if err != nil {
				return err
			}
			found, err := cl.Principal(cmd.Context(), p.Name)
			warnIfNameTaken(env.UI, "principal", p.Name, p.ID, found.ID, err)

			if k != "ServicePrincipal" || !secret {
				return env.UI.Print(p, principalTable(p))
			}
			text := clientsecret.New()
			if _, err := cl.AddSecret(cmd.Context(), p.ID, v1.SecretRequest{Name: "first", TTL: ttl, Secret: text}); err != nil {
				return fmt.Errorf("principal %s was created, "+
					"but adding its secret failed (retry with loggia acl principal secret add): %w", p.ID, err)
			}
			return printSecret(env.UI, p, text)
		}),
	}

	f := cmd.Flags()
	f.StringVar(&kind, "kind", "service", "service, user or group")
	f.StringVar(&r.UserName, "user-name", "", "login name of a user, such as an email address")
	f.StringVar(&r.Issuer, "issuer", "", "OIDC provider of a user or group")
	f.StringVar(&r.Subject, "subject", "", "subject or group value at the OIDC provider")
	f.StringVar(&r.Tenant, "tenant", "", "tenant name or id (default: your own)")
	f.StringVar(&ttl, "ttl", "", "lifetime of the secret (default: 1 year)")
	f.BoolVar(&secret, "secret", true, "create a client secret")
	return cmd
}

type principalWithSecret struct {
	v1.Principal
	ClientSecret string `json:"clientSecret"`
}

func printSecret(ui *output.Printer, p v1.Principal, text string) error {
	t := output.Table{Head: []string{"ID", "CLIENT ID", "CLIENT SECRET", "TENANT"}}
	t.Add(p.ID, p.ClientID, text, p.Tenant)
	return ui.PrintSecret(principalWithSecret{p, text}, t)
}

func showPrincipalCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "show PRINCIPAL",
		Short: "Show a principal, its groups and its secrets",
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			p, err := cl.Principal(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			t := principalTable(p)
			for _, s := range p.Secrets {
				t.Add("secret "+s.ID, printable.Dash(s.Name), s.Hint+"...", "", "expires "+printable.Time(s.Expires), "")
			}
			for _, k := range p.Keys {
				t.Add("key "+k, "", "", "", "", "")
			}
			if err := addFederationRows(cmd.Context(), cl, p, &t); err != nil {
				return err
			}
			names := describe.Labels(cmd.Context(), env.UI, cl, lookup.Principals)
			for _, g := range p.Groups {
				t.Add("in group "+names.Label(g), "", "", "", "", "")
			}
			for _, m := range p.Members {
				t.Add("has member "+cmp.Or(names[m.ID], m.Name), "", "", "", "", "")
			}
			return env.UI.Print(p, t)
		}),
	}
}

func switchCommand(env *cli.Env, use, short string, off bool) *cobra.Command {
	return &cobra.Command{
		Use:   use + " PRINCIPAL",
		Short: short,
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			p, err := cl.PatchPrincipal(cmd.Context(), args[0], v1.PrincipalPatch{Disabled: &off})
			warnIfStale(env.UI, args[0], p)
			return output.PrintOne(env.UI, principalTable, p, err)
		}),
	}
}

func secretCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "secret", Short: "Manage a service principal's client secrets"}

	var r v1.SecretRequest
	add := &cobra.Command{
		Use:   "add PRINCIPAL",
		Short: "Create a client secret and show it once",
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			r.Secret = clientsecret.New()
			s, err := cl.AddSecret(cmd.Context(), args[0], r)
			if err != nil {
				return err
			}
			if r.Name != "" {
				found, err := lookup.Secret(cmd.Context(), cl, args[0], r.Name)
				warnIfNameTaken(env.UI, "secret", r.Name, s.ID, found, err)
			}
			s.Secret = r.Secret
			return env.UI.PrintSecret(s, output.Table{Rows: [][]string{{s.Secret}}})
		}),
	}
	add.Flags().StringVar(&r.Name, "name", "", "label for the secret")
	add.Flags().StringVar(&r.TTL, "ttl", "", "lifetime of the secret (default: 1 year)")

	cmd.AddCommand(add, &cobra.Command{
		Use:   "remove PRINCIPAL SECRET",
		Short: "Remove a client secret, by name or id",
		Args:  cobra.ExactArgs(2),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			id, err := lookup.Secret(cmd.Context(), cl, args[0], args[1])
			if err != nil {
				return err
			}
			return cl.RemoveSecret(cmd.Context(), args[0], id)
		}),
	})
	return cmd
}

// maxKeyFile bounds a file with a JWK, in bytes.
const maxKeyFile = 16 << 10

func keyCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "key", Short: "Manage the public keys that verify a service principal's assertions"}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "add PRINCIPAL KEY-ID FILE",
			Short: "Add a public key from a JWK file",
			Args:  cobra.ExactArgs(3),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				b, err := param.ReadFile(args[2], maxKeyFile)
				if err != nil {
					return err
				}
				if !json.Valid(b) {
					return clierr.Usagef("%s: must contain a JWK", args[2])
				}
				p, err := cl.PutKey(cmd.Context(), args[0], args[1], v1.KeyRequest{JWK: b})
				return output.PrintOne(env.UI, principalTable, p, err)
			}),
		},
		&cobra.Command{
			Use:   "remove PRINCIPAL KEY-ID",
			Short: "Remove a public key",
			Args:  cobra.ExactArgs(2),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				return cl.RemoveKey(cmd.Context(), args[0], args[1])
			}),
		})
	return cmd
}

func groupCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "group", Short: "Manage group membership"}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "add GROUP PRINCIPAL",
			Short: "Add a principal to a group",
			Args:  cobra.ExactArgs(2),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				p, err := cl.Join(cmd.Context(), args[1], args[0])
				warnIfStale(env.UI, args[1], p)
				return output.PrintOne(env.UI, principalTable, p, err)
			}),
		},
		&cobra.Command{
			Use:   "remove GROUP PRINCIPAL",
			Short: "Remove a principal from a group",
			Args:  cobra.ExactArgs(2),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				if err := cl.Leave(cmd.Context(), args[1], args[0]); err != nil {
					return err
				}

				member := checkName(cmd.Context(), env.UI, cl, args[1])
				group := checkName(cmd.Context(), env.UI, cl, args[0])
				if group.Issuer != "" && group.Issuer == member.Issuer && !group.IssuerRemoved {
					env.UI.Warnf("%s stays a member if the group claim of %s says so; remove the member there too", args[1], group.Issuer)
				}
				return nil
			}),
		})
	return cmd
}

func roleCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "role", Short: "Manage roles and their assignments"}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "list",
			Short: "List the roles that can be assigned",
			Args:  cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.Roles(cmd.Context())
				if err != nil {
					return err
				}
				t := output.Table{Head: []string{"ID", "NAME", "BUILT IN", "DESCRIPTION"}}
				for _, r := range l.Value {
					t.Add(r.ID, r.Name, output.YesNo(r.BuiltIn), r.Description)
				}
				return env.UI.Print(l.Value, t)
			}),
		}, roleShow(env), roleCreate(env), roleDelete(env), roleAssignments(env), roleAssign(env), roleUnassign(env))
	return cmd
}

// checkName looks up a principal by name, passes it to warnIfStale and returns it. It returns the zero value if the
// lookup fails, for example because the caller may not read principals.
func checkName(ctx context.Context, ui *output.Printer, cl *client.Client, name string) v1.Principal {
	p, _ := cl.Principal(ctx, name)
	warnIfStale(ui, name, p)
	return p
}

// warnIfStale warns if name has resolved to a principal that the caller probably did not mean: one whose issuer was
// removed, or a user who last logged in under another name.
func warnIfStale(ui *output.Printer, name string, p v1.Principal) {
	switch {
	case p.IssuerRemoved:
		ui.Warnf("%s belongs to a removed issuer, so this does not affect logins; see loggia acl principal list", name)
	case p.LoginName != "" && strings.EqualFold(name, p.UserName):
		ui.Warnf("%s is the user %s, who last logged in as %q", name, p.ID, p.LoginName)
	}
}
