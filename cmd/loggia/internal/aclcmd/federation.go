package aclcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
)

func federationCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "federation", Short: "Let a service principal log in with a CI system's token"}

	list := &cobra.Command{
		Use:     "list PRINCIPAL",
		Aliases: []string{"ls"},
		Short:   "List federated credentials",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia acl principal federation list ci",
	}
	list.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		l, err := cl.FederatedCredentials(cmd.Context(), args[0])
		return output.PrintAll(env.UI, federationTable, l.Value, err)
	})

	remove := &cobra.Command{
		Use:     "remove PRINCIPAL NAME",
		Aliases: []string{"delete"},
		Short:   "Remove a federated credential",
		Long: "Remove a federated credential. Access tokens that it obtained stay valid for up to 1 hour, unless you\n" +
			"disable the principal.",
		Args:    cobra.ExactArgs(2),
		Example: "  loggia acl principal federation remove ci main-branch",
	}
	remove.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		return cl.DeleteFederatedCredential(cmd.Context(), args[0], args[1])
	})

	for _, sub := range []*cobra.Command{addFederationCommand(env), list, remove} {
		sub.ValidArgsFunction = completeFederation(env.Conn)
		cmd.AddCommand(sub)
	}
	return cmd
}

func addFederationCommand(env *cli.Env) *cobra.Command {
	var r v1.FederatedCredential
	var ca, jwks string
	cmd := &cobra.Command{
		Use:   "add PRINCIPAL NAME",
		Short: "Trust tokens with an issuer, subject and audience",
		Args:  cobra.ExactArgs(2),
		Long: `Let a service principal log in with a token from GitHub Actions, GitLab, Kubernetes or another OIDC
provider. Issuer, subject and audience must equal the token's claims. A credential of the same name is replaced.`,
		Example: `  loggia acl principal federation add ci main-branch --issuer https://gitlab.example.org --subject "$SUBJECT"`,
	}

	f := cmd.Flags()
	f.StringVar(&r.Issuer, "issuer", "", "the token's iss claim, a URL (required)")
	f.StringVar(&r.Subject, "subject", "", "the token's sub claim (required)")
	f.StringVar(&r.Audience, "audience", gallery.DefaultFederatedAudience, "the token's aud claim")
	f.StringVar(&ca, "issuer-ca", "", "CA certificate file of the issuer (default: system CAs)")
	f.StringVar(&jwks, "jwks", "", "file with the issuer's public keys as a JWK set, if nodes cannot fetch them")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) (err error) {
		r.Name = args[1]
		if r.Name == "" || r.Issuer == "" || r.Subject == "" {
			return clierr.Usagef("NAME, --issuer and --subject are required")
		}

		if ca != "" {
			r.CACert, err = param.ParseFile("--issuer-ca", ca, func(text []byte) (string, error) {
				if len(text) == 0 {
					return "", errors.New("must hold a certificate in PEM")
				}
				return string(text), nil
			})
		}
		if jwks != "" && err == nil {
			r.JWKS, err = param.ParseFile("--jwks", jwks, func(text []byte) (set json.RawMessage, err error) {
				if err := json.Unmarshal(text, &set); err != nil {
					return nil, fmt.Errorf("must be a JWK set in JSON: %w", err)
				}
				return set, nil
			})
		}
		if err != nil {
			return err
		}

		saved, err := cl.PutFederatedCredential(cmd.Context(), args[0], r)
		return output.PrintOne(env.UI, federationTable, saved, err)
	})
	return cmd
}

func federationTable(list ...v1.FederatedCredential) output.Table {
	t := output.Table{Head: []string{"NAME", "ISSUER", "SUBJECT", "AUDIENCE", "KEYS"}}
	for _, f := range list {
		keys := "fetched"
		if len(f.JWKS) > 0 {
			keys = "fixed"
		}
		t.Add(f.Name, f.Issuer, f.Subject, f.Audience, keys)
	}
	return t
}

func completeFederation(conn *connection.Settings) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		return complete.Propose(conn, func(ctx context.Context, cl *client.Client, _ string) (names []string) {
			switch len(args) { // completion ignores errors
			case 0:
				l, _ := cl.Principals(ctx, string(gallery.KindServicePrincipal))
				for _, p := range l.Value {
					names = append(names, p.Name)
				}
			case 1:
				l, _ := cl.FederatedCredentials(ctx, args[0])
				for _, f := range l.Value {
					names = append(names, f.Name)
				}
			}
			return names
		}, typed)
	}
}

// addFederationRows appends a service principal's federated credentials to the table of "principal show".
func addFederationRows(ctx context.Context, cl *client.Client, p v1.Principal, t *output.Table) error {
	l, err := cl.FederatedCredentials(ctx, p.ID)
	if err != nil {
		return err
	}
	for _, f := range l.Value {
		t.Add("federated "+f.Name, "", f.Subject, "", f.Issuer, "")
	}
	return nil
}
