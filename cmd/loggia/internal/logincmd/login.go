// Package logincmd implements loggia login, logout, whoami, ui and context.
package logincmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/login"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

type loginOptions struct {
	issuer          string
	redirectURL     string
	device, browser bool
	scopes          []string
	service         connection.ServiceCredentials
}

func Login(env *cli.Env) *cobra.Command {
	var o loginOptions
	cmd := &cobra.Command{
		Use:   "login",
		Short: "Log in with your organization's OIDC provider",
		Args:  cobra.NoArgs,
		Long: `Log in with an OpenID Connect provider that the cluster trusts, using a device code or --browser.
The token is saved in a private file (mode 0600) until it expires or you log out.
LOGGIA_TOKEN, --token and a context's token take precedence over it.

A CI job logs in as a service principal with --federated-token-file; that login lasts 1 hour. Commands that
have no token log in by themselves if LOGGIA_CLIENT_ID is set together with LOGGIA_FEDERATED_TOKEN_FILE or
LOGGIA_CLIENT_SECRET, and renew that login while they run.`,
	}
	f := cmd.Flags()
	f.StringVar(&o.issuer, "issuer", "", "name of the OIDC provider, if there are several")
	o.service = connection.ServiceCredentialsFromEnv()
	f.StringVar(&o.service.TokenFile, "federated-token-file", o.service.TokenFile,
		"file with a CI system's OIDC token (LOGGIA_FEDERATED_TOKEN_FILE)")
	f.StringVar(&o.service.ClientID, "client-id", o.service.ClientID,
		"with --federated-token-file: client id of the service principal (LOGGIA_CLIENT_ID)")
	f.BoolVar(&o.device, "device", false, "log in by entering a code on any device (default)")
	f.BoolVar(&o.browser, "browser", false, "log in with a browser on this machine")
	f.StringSliceVar(&o.scopes, "scope", nil, "additional OAuth scopes, such as groups")
	f.StringVar(&o.redirectURL, "redirect-url", "",
		"redirect URL registered at the issuer, for --browser (default: http://127.0.0.1/callback on a free port)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.redirectURL != "" && !o.browser {
			return clierr.Usagef("--redirect-url needs --browser")
		}
		if o.device && o.browser {
			return clierr.Usagef("--device and --browser cannot be used together")
		}
		asUser := slices.ContainsFunc([]string{"issuer", "device", "browser", "scope"}, f.Changed)
		asService := f.Changed("federated-token-file") || f.Changed("client-id")
		switch {
		case asUser && asService:
			return clierr.Usagef("--federated-token-file and --client-id cannot be used with the options of a user's login")
		case asService && o.service.TokenFile == "":
			return clierr.Usagef("--federated-token-file is required to log in as a service principal")
		case f.Changed("federated-token-file"):
			o.service.TokenSetting = "--federated-token-file"
		}
		cl, err := env.Conn.ClientWith("")
		if err != nil {
			return err
		}
		defer cl.Close()
		if o.service.TokenFile != "" && !asUser {
			return loginFederated(env, cmd, cl, o.service)
		}
		return loginUser(env, cmd, cl, o)
	}
	return cmd
}

func loginFederated(env *cli.Env, cmd *cobra.Command, cl *client.Client, credentials connection.ServiceCredentials) error {
	token, expires, err := credentials.Login(cmd.Context(), cl)
	if err == nil {
		err = connection.SaveLogin(connection.NodeURLs(env.Conn.Addresses), token, expires)
	}
	if err == nil {
		fmt.Fprintf(env.UI.Err, "logged in as client %s until %s\n", credentials.ClientID, expires.Format(time.RFC3339))
	}
	return err
}

func loginUser(env *cli.Env, cmd *cobra.Command, cl *client.Client, o loginOptions) error {
	ctx := cmd.Context()
	where, err := chooseIssuer(cmd, cl, o.issuer)
	if err != nil {
		return err
	}

	s, err := login.Begin(ctx, login.Issuer{
		URL:          where.URL,
		ClientID:     where.ClientID,
		ClientSecret: where.ClientSecret,
		CACert:       []byte(where.CACert),
	})
	if err != nil {
		return err
	}
	s.Scopes(o.scopes...)
	if o.redirectURL != "" {
		if err := s.RedirectURL(o.redirectURL); err != nil {
			return clierr.Usagef("--redirect-url: %w", err)
		}
	}

	way := s.Device
	if o.browser {
		way = s.Browser
	}
	id, err := way(ctx, func(p login.Prompt) {
		fmt.Fprintf(env.UI.Err, "open %s\n", p.URL)
		if p.Code != "" {
			fmt.Fprintf(env.UI.Err, "and type %s\n", p.Code)
		}
	})
	if err != nil {
		return err
	}

	token, expires, err := cl.Exchange(ctx, id)
	if err != nil {
		return err
	}
	if err := connection.SaveLogin(connection.NodeURLs(env.Conn.Addresses), token, expires); err != nil {
		return err
	}

	fmt.Fprintf(env.UI.Err, "logged in at %s until %s\n", where.Name, expires.Format(time.RFC3339))
	if user, err := env.Conn.ClientWith(token); err == nil {
		defer user.Close()
		if me, _ := user.Me(ctx); me.Warning != "" {
			env.UI.Warn(me.Warning)
		}
	}
	return nil
}

// chooseIssuer returns the OIDC provider with the given name, or the only one if name is empty.
func chooseIssuer(cmd *cobra.Command, cl *client.Client, name string) (v1.LoginIssuer, error) {
	l, err := cl.LoginIssuers(cmd.Context(), name)
	if err != nil {
		return v1.LoginIssuer{}, err
	}
	switch len(l.Value) {
	case 1:
		return l.Value[0], nil
	case 0:
		return v1.LoginIssuer{}, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Op:       "log in",
			Resource: name,
			Message:  "no matching OIDC provider; an administrator can add one with loggia acl issuer add",
		}
	}
	var names []string
	for _, i := range l.Value {
		names = append(names, i.Name)
	}
	return v1.LoginIssuer{}, clierr.Usagef("--issuer: must be one of %s", strings.Join(names, ", "))
}

func Logout(conn *connection.Settings) *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "Delete the saved login",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := conn.ApplyContext(); err != nil && !errors.Is(err, connection.ErrNoAddress) {
				return err
			}
			return connection.SaveLogin(connection.NodeURLs(conn.Addresses), "", time.Time{})
		},
	}
}

func Whoami(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "whoami",
		Short: "Show the current principal",
		Args:  cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			me, err := cl.Me(cmd.Context())
			if err != nil {
				return err
			}
			if me.Warning != "" {
				env.UI.Warn(me.Warning)
			}
			t := output.Table{Head: []string{"KIND", "NAME", "ID", "CLIENT ID", "TENANT", "GROUPS", "EXPIRES"}}
			t.Add(me.Kind, me.Name, printable.Dash(me.ID), printable.Dash(me.ClientID), printable.Dash(me.Tenant),
				fmt.Sprint(len(me.Groups)), printable.Time(me.Expires))
			return env.UI.Print(me, t)
		}),
	}
}

func UI(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "ui",
		GroupID: cli.GroupAccess,
		Args:    cobra.NoArgs,
		Short:   "Print a one-time login link for the web console",
		Long: `Print a link that logs a browser in to the web console with your own rights.
It works once, within 10 minutes. Whoever opens it first acts as you.`,
		Example: "  loggia ui",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			link, err := cl.ConsoleLink(cmd.Context())
			if err != nil {
				return err
			}
			env.UI.ProtectOutput()
			if env.UI.Format != "table" {
				return env.UI.Print(link, output.Table{})
			}
			_, err = fmt.Fprintln(env.UI.Out, link.URL)
			return err
		}),
	}
}
