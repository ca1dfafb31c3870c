package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/login"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/userdir"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/hostfs"
)

// loginOptions holds the flags of loggia login.
type loginOptions struct {
	issuer          string
	redirectURL     string
	device, browser bool
	scopes          []string
	service         serviceCredentials
}

// loginCommands signs users in to the CLI and the console.
type loginCommands struct{ *cli }

func (c loginCommands) loginCommand() *cobra.Command {
	var o loginOptions
	cmd := &cobra.Command{Use: "login", Short: "Log in with your organization's OIDC provider", Args: cobra.NoArgs,
		Long: `Log in with an OpenID Connect provider that the cluster trusts, using a device code or --browser.
The token is saved in a private file (mode 0600) until it expires or you log out.
LOGGIA_TOKEN, --token and a context's token take precedence over it.

A CI job logs in as a service principal with --federated-token-file; that login lasts 1 hour. Commands that
have no token log in by themselves if LOGGIA_CLIENT_ID is set together with LOGGIA_FEDERATED_TOKEN_FILE or
LOGGIA_CLIENT_SECRET, and renew that login while they run.`}
	f := cmd.Flags()
	f.StringVar(&o.issuer, "issuer", "", "name of the OIDC provider, if there are several")
	o.service = serviceCredentialsFromEnv()
	f.StringVar(&o.service.tokenFile, "federated-token-file", o.service.tokenFile,
		"file with a CI system's OIDC token (LOGGIA_FEDERATED_TOKEN_FILE)")
	f.StringVar(&o.service.clientID, "client-id", o.service.clientID,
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
		case asService && o.service.tokenFile == "":
			return clierr.Usagef("--federated-token-file is required to log in as a service principal")
		case f.Changed("federated-token-file"):
			o.service.tokenSetting = "--federated-token-file"
		}
		cl, err := c.clientWith("")
		if err != nil {
			return err
		}
		defer cl.Close()
		if o.service.tokenFile != "" && !asUser {
			return c.loginFederated(cmd, cl, o.service)
		}
		return c.login(cmd, cl, o)
	}
	return cmd
}

func (c loginCommands) loginFederated(cmd *cobra.Command, cl *client.Client, credentials serviceCredentials) error {
	token, expires, err := credentials.login(cmd.Context(), cl)
	if err == nil {
		err = saveLogin(nodeURLs(c.address), token, expires)
	}
	if err == nil {
		fmt.Fprintf(c.err, "logged in as client %s until %s\n", credentials.clientID, expires.Format(time.RFC3339))
	}
	return err
}

func (c loginCommands) login(cmd *cobra.Command, cl *client.Client, o loginOptions) error {
	ctx := cmd.Context()
	where, err := chooseIssuer(cmd, cl, o.issuer)
	if err != nil {
		return err
	}
	s, err := login.Begin(ctx, login.Issuer{URL: where.URL, ClientID: where.ClientID, ClientSecret: where.ClientSecret,
		CACert: []byte(where.CACert)})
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
		fmt.Fprintf(c.err, "open %s\n", p.URL)
		if p.Code != "" {
			fmt.Fprintf(c.err, "and type %s\n", p.Code)
		}
	})
	if err != nil {
		return err
	}
	token, expires, err := cl.Exchange(ctx, id)
	if err != nil {
		return err
	}
	if err := saveLogin(nodeURLs(c.address), token, expires); err != nil {
		return err
	}
	fmt.Fprintf(c.err, "logged in at %s until %s\n", where.Name, expires.Format(time.RFC3339))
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
		return v1.LoginIssuer{}, &gallery.Error{Kind: gallery.ErrNotFound, Op: "log in", Resource: name, Message: "no matching OIDC provider; an administrator can add one with loggia acl issuer add"}
	}
	var names []string
	for _, i := range l.Value {
		names = append(names, i.Name)
	}
	return v1.LoginIssuer{}, clierr.Usagef("--issuer: must be one of %s", strings.Join(names, ", "))
}

func (c loginCommands) logoutCommand() *cobra.Command {
	return &cobra.Command{Use: "logout", Short: "Delete the saved login", Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error {
		if err := c.applyContext(); err != nil && !errors.Is(err, errNoAddress) {
			return err
		}
		return saveLogin(nodeURLs(c.address), "", time.Time{})
	}}
}

func (c loginCommands) whoamiCommand() *cobra.Command {
	return &cobra.Command{Use: "whoami", Short: "Show the current principal", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		me, err := cl.Me(cmd.Context())
		if err != nil {
			return err
		}
		t := table{head: []string{"KIND", "NAME", "ID", "CLIENT ID", "TENANT", "GROUPS", "EXPIRES"}}
		t.add(me.Kind, me.Name, display.Dash(me.ID), display.Dash(me.ClientID), display.Dash(me.Tenant), fmt.Sprint(len(me.Groups)), display.Time(me.Expires))
		return c.print(me, t)
	})}
}

// logins is the content of the file of saved logins.
type logins struct {
	Logins []savedLogin `json:"logins"`
}

// savedLogin is a token and the addresses of the cluster that issued it.
type savedLogin struct {
	Addresses []string  `json:"addresses"`
	Token     string    `json:"token"`
	Expires   time.Time `json:"expires"`
}

// maxLogins limits the saved logins. The oldest are dropped first.
const maxLogins = 32

func loginsFile() (string, error) {
	dir, err := userdir.Config()
	if err != nil {
		return "", fmt.Errorf("locate saved logins: %w", err)
	}
	return filepath.Join(dir, "logins.json"), nil
}

func readLogins() (logins, string, error) {
	var all logins
	path, err := loginsFile()
	if err != nil {
		return all, "", err
	}
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return all, path, nil
	}
	if err != nil {
		return all, path, err
	}
	if hostfs.Exposed(st) {
		return all, path, fmt.Errorf("%s: readable by other users (mode %v); set mode 0600, then log out and in again", path, st.Mode().Perm())
	}
	b, err := readSmall(path, 1<<20)
	if err != nil {
		return all, path, err
	}
	if err := json.Unmarshal(b, &all); err != nil {
		return all, path, fmt.Errorf("%s: %w", path, err)
	}
	return all, path, nil
}

// saveLogin saves a token for the addresses. An empty token deletes the saved login.
func saveLogin(addresses []string, token string, expires time.Time) error {
	all, path, err := readLogins()
	if err != nil {
		return err
	}
	all.Logins = slices.DeleteFunc(all.Logins, func(l savedLogin) bool { return meet(l.Addresses, addresses) })
	if token != "" {
		all.Logins = append(all.Logins, savedLogin{addresses, token, expires})
	}
	all.Logins = all.Logins[max(0, len(all.Logins)-maxLogins):]
	b, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(path, append(b, '\n'), 0o600)
}

// savedToken returns the token of an earlier login, or "" if there is none.
func savedToken(addresses []string, now time.Time) (string, error) {
	all, _, err := readLogins()
	if err != nil {
		return "", err
	}
	for _, l := range all.Logins {
		if !meet(l.Addresses, addresses) {
			continue
		}
		if !now.Before(l.Expires) {
			return "", &gallery.Error{Kind: gallery.ErrUnauthenticated, Op: "authenticate", Message: "your login expired at " + l.Expires.Format(time.RFC3339) + "; run loggia login"}
		}
		return l.Token, nil
	}
	return "", nil
}

func meet(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
