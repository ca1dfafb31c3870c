package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/internal/cli/contexts"
	"loggia/internal/cli/setup"
	"loggia/internal/textinput"
)

var errNoAddress error = usageError{errors.New("address: none given; set LOGGIA_ADDRESS or --address, or see loggia context --help")}

// applyContext fills in the connection settings that flags and variables leave open. An address turns the current
// context off, so that its token never goes to another cluster.
func (c *cli) applyContext() error {
	if c.contextApplied || c.contextName == "" && len(nodeURLs(c.address)) > 0 {
		return nil
	}
	given := c.globalFlags.Changed
	tokenVariable := env("LOGGIA_TOKEN", "")
	switch {
	case given("context") && c.contextName != "": // the variables may describe another cluster
		if !given("address") {
			c.address = nil
		}
		if !given("cacert") {
			c.cacert = ""
		}
		if !given("token-file") {
			c.tokenFile = ""
		}
		tokenVariable, c.ignoreTokenVariable = "", true
	case given("address"):
		return nil
	case len(c.address) > 0:
		return usageError{errors.New("LOGGIA_CONTEXT and LOGGIA_ADDRESS are both set; unset one, or pass --context")}
	}
	file, err := contexts.Read()
	if err != nil {
		return err
	}
	name := cmp.Or(c.contextName, file.Current)
	if name == "" {
		return errNoAddress
	}
	saved, err := file.Find(name)
	if err != nil {
		return err
	}
	if len(c.address) == 0 {
		c.address = saved.Addresses
	}
	c.cacert = cmp.Or(c.cacert, saved.CACert)
	if c.token == "" && c.tokenFile == "" && tokenVariable == "" {
		c.token, c.tokenFile = saved.Token, saved.TokenFile
	}
	if c.scope.subscription == "" && !given("subscription") {
		c.scope.subscription = saved.Subscription
		if !given("resource-group") {
			c.scope.resourceGroup = cmp.Or(c.scope.resourceGroup, saved.ResourceGroup)
		}
	}
	c.contextApplied = true
	return nil
}

// contextCommands manages saved contexts.
type contextCommands struct{ *cli }

func (c contextCommands) contextCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "context", Short: "Save and switch between clusters", GroupID: groupAccess,
		Long: `A context saves a cluster's addresses, CA certificate and token under a name.

Commands use the current context unless --address or LOGGIA_ADDRESS is set. --context selects one for a single
command, and overrides LOGGIA_ADDRESS, LOGGIA_CACERT, LOGGIA_TOKEN, LOGGIA_TOKEN_FILE and LOGGIA_CLIENT_ID.`}
	use := &cobra.Command{Use: "use NAME", Short: "Make a context the current one", Example: "  loggia context use prod",
		Args: cobra.ExactArgs(1), ValidArgsFunction: completeContexts}
	use.RunE = func(_ *cobra.Command, args []string) error {
		return c.listAfter(contexts.Use(args[0]))
	}
	remove := &cobra.Command{Use: "remove NAME", Short: "Delete a context; its token stays valid",
		Example: "  loggia context remove staging", Args: cobra.ExactArgs(1), ValidArgsFunction: completeContexts}
	remove.RunE = func(_ *cobra.Command, args []string) error {
		return c.listAfter(contexts.Remove(args[0]))
	}
	list := &cobra.Command{Use: "list", Short: "List the contexts, without their tokens", Example: "  loggia context list",
		Args: cobra.NoArgs, RunE: func(*cobra.Command, []string) error { return c.listContexts() }}
	cmd.AddCommand(c.contextAddCommand(), use, list, remove)
	return cmd
}

func (c contextCommands) contextAddCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "add NAME", Short: "Save connection settings as a context", Args: cobra.ExactArgs(1),
		Long: `Save --address, --cacert, --token or --token-file, --subscription and --resource-group, or their variables.
Files are saved by path and read at each use. Omit the token to use "loggia login". The first context becomes current.`,
		Example: "  loggia context add prod --address west1.example.org:7443 --cacert ca.crt --token-file admin.token"}
	force := cmd.Flags().Bool("force", false, "replace a context of the same name")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		name := args[0]
		if err := contexts.CheckName(name); err != nil {
			return err
		}
		saved, err := c.contextFromFlags()
		if err != nil {
			return usageError{err}
		}
		return c.listAfter(contexts.Add(name, saved, *force))
	}
	return cmd
}

func (c contextCommands) contextFromFlags() (saved contexts.Context, err error) {
	saved = contexts.Context{Addresses: nodeURLs(c.address), Subscription: c.scope.subscription, ResourceGroup: c.scope.resourceGroup}
	if saved.CACert, err = setup.PermanentPath("--cacert", c.cacert); err != nil {
		return saved, err
	}
	cl, err := client.New(client.Options{Addresses: saved.Addresses, CACert: saved.CACert})
	if err != nil {
		return saved, err
	}
	cl.Close()
	if c.token != "" || c.tokenFile == "" {
		saved.Token = cmp.Or(textinput.Trim(c.token), env("LOGGIA_TOKEN", ""))
	} else if saved.TokenFile, err = setup.PermanentPath("--token-file", c.tokenFile); err == nil {
		_, err = c.currentToken()
	}
	return saved, err
}

// listAfter lists the contexts after a successful change.
func (c contextCommands) listAfter(err error) error {
	if err != nil {
		return err
	}
	return c.listContexts()
}

func (c contextCommands) listContexts() error {
	file, err := contexts.Read()
	if err != nil {
		return err
	}
	type entry struct {
		Name    string `json:"name"`
		Current bool   `json:"current"`
		contexts.Context
	}
	entries := []entry{}
	t := table{head: []string{"NAME", "CURRENT", "ADDRESS", "TOKEN", "SUBSCRIPTION", "RESOURCE GROUP"}}
	for _, name := range slices.Sorted(maps.Keys(file.Contexts)) {
		saved := file.Contexts[name]
		if saved.Token != "" {
			saved.Token = "(saved)"
		}
		entries = append(entries, entry{name, name == file.Current, saved})
		t.add(name, yes(name == file.Current), strings.Join(saved.Addresses, ","),
			cmp.Or(saved.Token, saved.TokenFile, "(login)"), dash(saved.Subscription), dash(saved.ResourceGroup))
	}
	for _, variable := range []string{"LOGGIA_CONTEXT", "LOGGIA_ADDRESS", "LOGGIA_CACERT", "LOGGIA_TOKEN", "LOGGIA_TOKEN_FILE"} {
		if file.Current != "" && env(variable, "") != "" {
			fmt.Fprintf(c.err, "note: %s is set and overrides the current context\n", variable)
		}
	}
	return c.print(entries, t)
}

func completeContexts(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	file, _ := contexts.Read() // an unreadable file offers no names
	return slices.Sorted(maps.Keys(file.Contexts)), cobra.ShellCompDirectiveNoFileComp
}
