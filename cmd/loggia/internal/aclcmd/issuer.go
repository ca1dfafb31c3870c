package aclcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func issuerTable(list ...v1.Issuer) output.Table {
	t := output.Table{Head: []string{"ID", "NAME", "URL", "CLIENT ID", "GROUP CLAIM", "AUTO-CREATE"}}
	for _, i := range list {
		t.Add(i.ID, i.Name, i.URL, i.ClientID, printable.Dash(i.GroupClaim), output.YesNo(i.AutoCreate))
	}
	return t
}

func issuerCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "issuer", Short: "Manage external OpenID Connect (OIDC) providers"}
	list := &cobra.Command{Use: "list", Short: "List OIDC providers", Args: cobra.NoArgs}
	list.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		l, err := cl.Issuers(cmd.Context())
		return output.PrintAll(env.UI, issuerTable, l.Value, err)
	})
	cmd.AddCommand(issuerAdd(env), issuerUpdate(env), list, issuerRemove(env))
	return cmd
}

// issuerFlags holds the settings that add and update share.
type issuerFlags struct {
	v1.Issuer
	caFile string
}

func (i *issuerFlags) register(f *pflag.FlagSet) {
	f.StringVar(&i.URL, "url", "", "issuer URL, exactly as in the iss claim")
	f.StringVar(&i.ClientID, "client-id", "", "client id registered for this cluster at the provider")
	f.StringVar(&i.ClientSecret, "client-secret", "",
		"secret of a desktop or device client, as Google requires; NOT confidential: anyone who reaches the cluster can read it")
	f.StringVar(&i.caFile, "issuer-ca", "", "CA certificate file of the provider (default: system CAs)")
	f.StringVar(&i.UserClaim, "user-claim", "", "claim with the user's permanent id (default: sub)")
	f.StringVar(&i.NameClaim, "name-claim", "", "claim with the display name (default: name)")
	f.StringVar(&i.GroupClaim, "group-claim", "", "claim with the user's groups")
	f.StringVar(&i.GroupPrefix, "group-prefix", "", "use only groups with this prefix, and strip it; / for Keycloak's group paths")
	f.BoolVar(&i.AutoCreate, "auto-create", false, "create users at their first login")
}

func (i *issuerFlags) readCA() error {
	if i.caFile == "" {
		return nil
	}
	pem, err := param.ReadFile(i.caFile, maxKeyFile)
	i.CACert = string(pem)
	if err == nil && len(pem) == 0 {
		return clierr.Usagef("--issuer-ca: %s is empty; it must hold a certificate in PEM", i.caFile)
	}
	return err
}

func issuerAdd(env *cli.Env) *cobra.Command {
	var i issuerFlags
	cmd := &cobra.Command{Use: "add NAME", Short: "Add a trusted OIDC provider", Args: cobra.ExactArgs(1)}
	i.register(cmd.Flags())
	cmd.Flags().StringVar(&i.Tenant, "tenant", "", "tenant name or id (default: your own)")
	cmd.Flags().StringVar(&i.Adopt, "adopt", "",
		"id of a removed issuer for the same provider, whose users and groups get their roles back")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if err := i.readCA(); err != nil {
			return err
		}
		i.Name = args[0]
		made, err := cl.CreateIssuer(cmd.Context(), i.Issuer)
		if err != nil {
			return err
		}
		if i.Adopt == "" {
			for _, id := range removedIssuers(cmd.Context(), cl, made.Tenant) {
				env.UI.Warnf("%[1]s does not get the users and groups of the removed issuer %[2]s; if it is the same provider, "+
					"remove %[1]s and add it with --adopt %[2]s", made.Name, id)
			}
		}
		return env.UI.Print(made, issuerTable(made))
	})
	return cmd
}

// removedIssuers returns the ids of a tenant's removed issuers that still have principals, as far as the caller can tell.
func removedIssuers(ctx context.Context, cl *client.Client, tenant string) (ids []string) {
	principals, _ := cl.Principals(ctx, "")
	for _, p := range principals.Value {
		if p.IssuerRemoved && p.Tenant == tenant && !slices.Contains(ids, p.Issuer) {
			ids = append(ids, p.Issuer)
		}
	}
	return ids
}

func issuerUpdate(env *cli.Env) *cobra.Command {
	var i issuerFlags
	var sameSubjects bool
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Change the settings of an OIDC provider",
		Args:  cobra.ExactArgs(1),
		Long: `Change the settings that you give. ` + input.EmptyRestoresDefault + ` Users and groups keep their roles,
so a new --url or --user-claim needs --same-subjects. For another provider, add another issuer.`,
	}

	f := cmd.Flags()
	i.register(f)
	f.StringVar(&i.Name, "name", "", "new name; gallery files that use the old one must change too")
	f.BoolVar(&sameSubjects, "same-subjects", false, "confirm that each subject still means the same user or group")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if err := i.readCA(); err != nil {
			return err
		}

		patch := v1.IssuerPatch{
			Name:         ifSet(f, "name", &i.Name),
			URL:          ifSet(f, "url", &i.URL),
			ClientID:     ifSet(f, "client-id", &i.ClientID),
			ClientSecret: ifSet(f, "client-secret", &i.ClientSecret),
			UserClaim:    ifSet(f, "user-claim", &i.UserClaim),
			NameClaim:    ifSet(f, "name-claim", &i.NameClaim),
			GroupClaim:   ifSet(f, "group-claim", &i.GroupClaim),
			GroupPrefix:  ifSet(f, "group-prefix", &i.GroupPrefix),
			CACert:       ifSet(f, "issuer-ca", &i.CACert),
			AutoCreate:   ifSet(f, "auto-create", &i.AutoCreate),
		}
		if patch == (v1.IssuerPatch{}) {
			return clierr.Usagef("nothing to change; give a setting, such as --group-claim")
		}
		patch.SameSubjects = sameSubjects

		changed, err := cl.PatchIssuer(cmd.Context(), args[0], patch)
		if err != nil {
			return err
		}
		return env.UI.Print(changed, issuerTable(changed))
	})
	return cmd
}

func ifSet[T any](f *pflag.FlagSet, flag string, value *T) *T {
	if !f.Changed(flag) {
		return nil
	}
	return value
}

func issuerRemove(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove an OIDC provider",
		Args:  cobra.ExactArgs(1),
		Long: `Stop accepting logins from a provider. Its users and groups stay, with their roles and their current tokens.
A new issuer gets them only with "issuer add --adopt". To change a setting, use "issuer update".`,
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		issuers, _ := cl.Issuers(cmd.Context()) // only for the note
		if err := cl.DeleteIssuer(cmd.Context(), args[0]); err != nil {
			return err
		}
		for _, i := range issuers.Value {
			if i.ID == args[0] || strings.EqualFold(i.Name, args[0]) {
				env.UI.Notef("Its users and groups keep their roles. To let them log in again, add the provider with --adopt %s.", i.ID)
			}
		}
		return nil
	})
	return cmd
}
