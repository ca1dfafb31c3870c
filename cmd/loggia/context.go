package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/contexts"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/setup"
	"loggia/internal/textinput"
)

var errNoAddress = clierr.Usagef("address: none given; set LOGGIA_ADDRESS or --address, or see loggia context --help")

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
		return clierr.Usagef("LOGGIA_CONTEXT and LOGGIA_ADDRESS are both set; unset one, or pass --context")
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
	if variablesOfOtherCluster(c.address) {
		c.dropScopeVariables()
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

// variablesOfOtherCluster reports whether LOGGIA_ADDRESS is set and has none of the addresses. The other variables may then
// describe another cluster.
func variablesOfOtherCluster(addresses []string) bool {
	theirs := nodeURLs(textinput.List(env("LOGGIA_ADDRESS", "")))
	return len(theirs) > 0 && !slices.ContainsFunc(nodeURLs(addresses), func(a string) bool { return slices.Contains(theirs, a) })
}

// dropScopeVariables removes from the scope what came from variables, and returns their names.
func (c *cli) dropScopeVariables() []string {
	if c.scope.fromID {
		return nil
	}
	return slices.Concat(c.dropVariable("subscription", &c.scope.subscription), c.dropVariable("resource-group", &c.scope.resourceGroup))
}

// dropVariable clears the value of a global flag if it came from the flag's variable, and returns that variable's name.
func (c *cli) dropVariable(flag string, value *string) []string {
	variable := "LOGGIA_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
	if *value == "" || c.globalFlags.Changed(flag) || *value != env(variable, "") {
		return nil
	}
	*value = ""
	return []string{variable}
}

// contextCommands manages saved contexts.
type contextCommands struct{ *cli }

func (c contextCommands) contextCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "context", Short: "Save and switch between clusters", GroupID: groupAccess,
		Long: `A context saves a cluster's addresses, CA certificate and token under a name.

Commands use the current context unless --address or LOGGIA_ADDRESS is set. --context selects one for a single
command, and overrides LOGGIA_ADDRESS, LOGGIA_CACERT, LOGGIA_TOKEN, LOGGIA_TOKEN_FILE and LOGGIA_CLIENT_ID.
If LOGGIA_ADDRESS names other nodes, it also overrides LOGGIA_SUBSCRIPTION and LOGGIA_RESOURCE_GROUP.`}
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
Files are saved by path and read at each use. Omit the token to use "loggia login". The first context becomes current.

If --address and LOGGIA_ADDRESS name different nodes, the variables may describe another cluster. The subscription and
resource group are then taken only from flags, and so is the token unless the context uses LOGGIA_CACERT.`,
		Example: "  loggia context add prod --address west1.example.org:7443 --cacert ca.crt --token-file admin.token"}
	force := cmd.Flags().Bool("force", false, "replace a context of the same name")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		name := args[0]
		if err := contexts.CheckName(name); err != nil {
			return err
		}
		saved, err := c.contextFromFlags()
		if err != nil {
			return clierr.Usage(err)
		}
		return c.listAfter(contexts.Add(name, saved, *force))
	}
	return cmd
}

// ignoreOtherCluster keeps the variables of another cluster out of a new context, and says what it did.
func (c contextCommands) ignoreOtherCluster() {
	if !variablesOfOtherCluster(c.address) {
		if !c.globalFlags.Changed("subscription") && c.scope.subscription != "" {
			c.notef("note: the subscription %s comes from LOGGIA_SUBSCRIPTION", c.scope.subscription)
		}
		return
	}
	ignored := c.dropScopeVariables()
	if c.cacert == "" || c.cacert != env("LOGGIA_CACERT", "") { // with the same CA, the token reaches only its nodes
		ignored = append(ignored, c.dropVariable("token-file", &c.tokenFile)...)
		if c.ignoreTokenVariable = true; c.token == "" && c.tokenFile == "" && env("LOGGIA_TOKEN", "") != "" {
			ignored = append(ignored, "LOGGIA_TOKEN")
		}
	}
	if len(ignored) > 0 {
		c.notef("note: not saving %s, because LOGGIA_ADDRESS names other nodes; use flags to save these settings",
			strings.Join(ignored, ", "))
	}
}

func (c contextCommands) contextFromFlags() (saved contexts.Context, err error) {
	c.ignoreOtherCluster()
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
		if saved.Token = textinput.Trim(c.token); saved.Token == "" && !c.ignoreTokenVariable {
			saved.Token = env("LOGGIA_TOKEN", "")
		}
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
			cmp.Or(saved.Token, saved.TokenFile, "(login)"), display.Dash(saved.Subscription), display.Dash(saved.ResourceGroup))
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
