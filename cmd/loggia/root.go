package main

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/internal/textinput"
)

// cli is the environment of every command: output, global flags and the connection to a cluster. Commands are methods of
// one type per subject, such as lockCommands, which embeds it.
type cli struct {
	out, err io.Writer
	format   string // table, json, yaml
	address  []string
	token    string
	cacert   string
	version  string
	scope    scope

	tokenFile string
	zone      string
	session   serviceSession
	ctx       context.Context // of the running command

	globalFlags         *pflag.FlagSet
	contextName         string
	contextApplied      bool
	ignoreTokenVariable bool // set by --context
}

// newRoot returns the loggia command with all its subcommands.
func newRoot(version string, out, errOut io.Writer) *cobra.Command {
	c := &cli{version: version, out: out, err: errOut, ctx: context.Background()}
	root := &cobra.Command{
		Use:   "loggia",
		Short: "A self-hosted compute gallery",
		Long: `Loggia stores versioned VM images, replicates them incrementally between regions, and verifies
every download.

Exit codes: 0 ok, 1 failed, 2 usage or invalid input, 3 not found, 4 denied, 5 conflict,
6 some regions failed, 7 no leader, 8 unreachable, 9 verification failed, 130 interrupted.

Environment: LOGGIA_ADDRESS (https URLs, comma separated), LOGGIA_TOKEN, LOGGIA_CACERT, LOGGIA_OUTPUT,
LOGGIA_SUBSCRIPTION, LOGGIA_RESOURCE_GROUP. An ARM resource id is accepted in place of GALLERY[/IMAGE[/VERSION]].

On a terminal, a permanent deletion asks first, unless --yes is given or LOGGIA_NO_PROMPT or CI is set.`,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetOut(out)
	root.SetErr(errOut)
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		c.ctx = cmd.Context()
		if cmd.Name() == cobra.ShellCompRequestCmd { // only completion requests need this
			completer{c}.complete(root)
		}
		if err := c.scope.resolveIDs(cmd, args); err != nil {
			return err
		}
		if err := cmp.Or(checkRequired(cmd), c.checkFormat(cmd)); err != nil {
			return err
		}
		return c.checkOutputFile(cmd)
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return clierr.Usage(err) })
	c.addConnectionFlags(root)
	f := root.PersistentFlags()
	f.StringVarP(&c.format, "output", "o", env("LOGGIA_OUTPUT", "table"), "output format: table, json or yaml (for pull: the output file)")
	profileDir := f.String("profile", "", "write CPU, heap and blocking profiles to this directory")
	root.AddCommand(c.commands()...)
	addHelp(root)
	c.applyConventions(root)
	wrapArgs(root)
	visitFlags(root, acceptDays)
	profiled(root, profileDir)
	return root
}

// commands returns the top-level commands.
func (c *cli) commands() []*cobra.Command {
	return []*cobra.Command{
		manCommand(),
		serverCommands{c}.initCommand(),
		contextCommands{c}.contextCommand(),
		doctorCommands{c}.doctorCommand(),
		shareCommands{c}.shareCommand(),
		shareCommands{c}.communityCommand(),
		serverCommands{c}.serverCommand(),
		serverCommands{c}.configCommand(),
		devCommands{c}.devCommand(),
		clusterCommands{c}.regionCommand(),
		storeCommands{c}.storeCommand(),
		resourceGroupCommands{c}.resourceGroupCommand(),
		encryptionSetCommands{c}.encryptionSetCommand(),
		galleryCommands{c}.galleryCommand(),
		galleryCommands{c}.imageCommand(),
		versionCommands{c}.versionCommand(),
		channelCommands{c}.channelCommand(),
		publishCommands{c}.publishCommand(),
		publishCommands{c}.importCommand(),
		mirrorCommands{c}.mirrorCommand(),
		publishCommands{c}.uploadCommand(),
		appCommands{c}.appCommand(),
		statusCommands{c}.statusCommand(),
		statusCommands{c}.adviseCommand(),
		statusCommands{c}.waitCommand(),
		steeringCommands{c}.limitCommand(),
		steeringCommands{c}.pauseCommand(),
		steeringCommands{c}.resumeCommand(),
		pullCommands{c}.pullCommand(),
		pullCommands{c}.verifyCommand(),
		bundleCommands{c}.bundleCommand(),
		signatureCommands{c}.signCommand(),
		signatureCommands{c}.signatureCommand(),
		urlCommands{c}.urlCommand(),
		feedCommands{c}.feedCommand(),
		pullCommands{c}.nbdCommand(),
		deployCommands{c}.deployCommand(),
		deployCommands{c}.deploymentCommand(),
		usageCommands{c}.usageCommand(),
		usageCommands{c}.quotaCommand(),
		usageCommands{c}.costCommand(),
		usageCommands{c}.priceCommand(),
		versionCommands{c}.retentionCommand(),
		versionCommands{c}.diffCommand(),
		clusterCommands{c}.membersCommand(),
		clusterCommands{c}.tokenCommand(),
		operatorCommands{c}.operatorCommand(),
		lockCommands{c}.lockCommand(),
		activityCommands{c}.activityCommand(),
		aclCommands{c}.aclCommand(),
		loginCommands{c}.loginCommand(),
		loginCommands{c}.logoutCommand(),
		loginCommands{c}.whoamiCommand(),
		loginCommands{c}.uiCommand(),
	}
}

// wrapArgs turns invalid arguments and unknown subcommands into usage errors.
func wrapArgs(cmd *cobra.Command) {
	if cmd.HasSubCommands() && !cmd.Runnable() {
		cmd.Args = cobra.ArbitraryArgs
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommand(cmd, args[0])
			}
			return cmd.Help()
		}
	}
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return clierr.Usagef("%w\nUsage: %s", err, cmd.UseLine())
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		wrapArgs(sub)
	}
}

// client returns a client of the cluster that flags and environment name.
func (c *cli) client() (*client.Client, error) {
	if err := c.applyContext(); err != nil {
		return nil, err
	}
	token, err := c.currentToken()
	if err != nil {
		return nil, err
	}
	return c.clientWith(token)
}

func (c *cli) clientWith(token string) (*client.Client, error) {
	if err := c.applyContext(); err != nil {
		return nil, err
	}
	cl, err := client.New(client.Options{Addresses: nodeURLs(c.address), Token: token, CACert: c.cacert, Agent: "loggia/" + c.version,
		Zone: cmp.Or(c.zone, env("LOGGIA_ZONE", "")), TokenSource: c.renewing(token), Subscription: c.scope.subscription, ResourceGroup: c.scope.resourceGroup})
	if err != nil {
		return nil, clierr.Usage(err)
	}
	return cl, nil
}

// call returns a RunE that connects to the cluster and calls run. It adds a suggestion to a "not found" error.
func (c *cli) call(run action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		cl, err := c.client()
		if err != nil {
			return err
		}
		defer cl.Close()
		return withSuggestion(cmd, cl, args, run(cmd, cl, args))
	}
}

// callWithName is call for a command whose argument is GALLERY/IMAGE[/VERSION]. run gets the parts of that name.
func (c *cli) callWithName(parts int, run action) func(*cobra.Command, []string) error {
	return c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := names(args[0], parts)
		if err != nil {
			return err
		}
		return run(cmd, cl, n)
	})
}

// action is the body of a command that talks to a cluster.
type action func(cmd *cobra.Command, cl *client.Client, args []string) error

// clientIn is like client, but looks names up in another scope.
func (c *cli) clientIn(s scope) (*client.Client, error) {
	scoped := *c
	scoped.scope = s
	return scoped.client()
}

// addConnectionFlags adds the global flags that select the cluster, the credentials and the scope.
func (c *cli) addConnectionFlags(root *cobra.Command) {
	c.scope.addFlags(root)
	f := root.PersistentFlags()
	f.StringSliceVar(&c.address, "address", textinput.List(env("LOGGIA_ADDRESS", "")), "https URLs of nodes (LOGGIA_ADDRESS)")
	f.StringVar(&c.token, "token", "", "access token (LOGGIA_TOKEN)")
	f.StringVar(&c.tokenFile, "token-file", env("LOGGIA_TOKEN_FILE", ""),
		"file with the access token; a running command picks up a new one (LOGGIA_TOKEN_FILE)")
	f.StringVar(&c.cacert, "cacert", env("LOGGIA_CACERT", ""), "CA certificate file of the cluster (LOGGIA_CACERT)")
	f.StringVar(&c.contextName, "context", env("LOGGIA_CONTEXT", ""), "saved context to use (LOGGIA_CONTEXT)")
	_ = root.RegisterFlagCompletionFunc("context", completeContexts) // fails only for an unknown flag
	c.globalFlags = f
}
