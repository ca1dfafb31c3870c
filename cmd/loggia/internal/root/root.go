// Package root assembles the command tree, and applies the conventions that all commands share.
package root

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/aclcmd"
	"loggia/cmd/loggia/internal/activitycmd"
	"loggia/cmd/loggia/internal/agentcmd"
	"loggia/cmd/loggia/internal/appcmd"
	"loggia/cmd/loggia/internal/applycmd"
	"loggia/cmd/loggia/internal/bootcmd"
	"loggia/cmd/loggia/internal/bundlecmd"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/clustercmd"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/deploycmd"
	"loggia/cmd/loggia/internal/gallerycmd"
	"loggia/cmd/loggia/internal/hostcmd"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/logincmd"
	"loggia/cmd/loggia/internal/migratecmd"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/publishcmd"
	"loggia/cmd/loggia/internal/pullcmd"
	"loggia/cmd/loggia/internal/rescuecmd"
	"loggia/cmd/loggia/internal/servercmd"
	"loggia/cmd/loggia/internal/sharecmd"
	"loggia/cmd/loggia/internal/statuscmd"
	"loggia/cmd/loggia/internal/usagecmd"
	"loggia/cmd/loggia/internal/versioncmd"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/budget"
	"loggia/internal/clierr"
)

// New returns the loggia command with all its subcommands.
func New(version string, out, errOut io.Writer) *cobra.Command {
	ui := &output.Printer{Out: out, Err: errOut}
	conn := connection.New(context.Background(), ui, "loggia/"+version)
	env := &cli.Env{UI: ui, Conn: conn, Version: version}
	root := &cobra.Command{
		Use:   "loggia",
		Short: "A self-hosted compute gallery",
		Long: `Loggia stores versioned VM images, replicates them incrementally between regions, and verifies
every download.

Exit codes: 0 ok, 1 failed, 2 usage or invalid input, 3 not found, 4 denied, 5 conflict,
6 some regions or hosts failed, 7 no leader, 8 unreachable, 9 verification failed, 130 interrupted.

Environment: LOGGIA_ADDRESS (https URLs, comma separated), LOGGIA_TOKEN, LOGGIA_CACERT, LOGGIA_OUTPUT,
LOGGIA_SUBSCRIPTION, LOGGIA_RESOURCE_GROUP. An ARM resource id is accepted in place of GALLERY[/IMAGE[/VERSION]].

A permanent deletion asks first if standard input is a terminal, unless --yes, LOGGIA_NO_PROMPT or CI is set.`,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetOut(out)
	root.SetErr(errOut)
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		conn.Context = cmd.Context()
		if cmd.Name() == cobra.ShellCompRequestCmd { // only completion requests need this
			complete.Register(conn, root)
		}
		if err := selectHashKernel(ui); err != nil {
			return err
		}
		if err := budget.CheckVariable(); err != nil {
			return clierr.Usagef("%v", err)
		}
		if err := checkEmptyFlags(cmd); err != nil {
			return err
		}
		if err := input.ResolveIDs(&conn.Scope, cmd, args); err != nil {
			return err
		}
		if err := cmp.Or(checkRequired(cmd), checkFormat(ui, cmd)); err != nil {
			return err
		}
		warnOfDash(ui, cmd)
		return checkOutputFile(ui, cmd)
	}
	root.SetFlagErrorFunc(flagError)
	input.AddConnectionFlags(root, conn)
	_ = root.RegisterFlagCompletionFunc("context", complete.Contexts) // fails only for an unknown flag
	f := root.PersistentFlags()
	f.StringVarP(&ui.Format, "output", "o", param.Getenv("LOGGIA_OUTPUT", "table"),
		"output format: table, json or yaml (for pull: the output file)")
	profileDir := f.String("profile", "", "write CPU, heap and blocking profiles to this directory")
	root.AddCommand(commands(env)...)
	addHelp(root)
	applyConventions(ui, root)
	wrapArgs(root)
	visitFlags(root, acceptDays)
	visitFlags(root, acceptYesAndNo)
	visitFlags(root, countDroppedValues)
	f.VisitAll(countDroppedValues)
	addProfiling(root, profileDir)
	return root
}

// commands returns the top-level commands.
func commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		manCommand(),
		aclcmd.Token(env), aclcmd.ACL(env),
		activitycmd.Activity(env),
		agentcmd.Agent(env),
		appcmd.App(env),
		applycmd.Apply(env), applycmd.Export(env),
		bundlecmd.Bundle(env),
		clustercmd.Doctor(env), clustercmd.Region(env), clustercmd.Store(env), clustercmd.Members(env),
		clustercmd.Operator(env),
		deploycmd.Deploy(env), deploycmd.Deployment(env),
		gallerycmd.ResourceGroup(env), gallerycmd.EncryptionSet(env), gallerycmd.Gallery(env), gallerycmd.Image(env),
		gallerycmd.Lock(env),
		hostcmd.Host(env),
		logincmd.Context(env), logincmd.Login(env), logincmd.Logout(env.Conn), logincmd.Whoami(env), logincmd.UI(env),
		migratecmd.Migrate(env),
		publishcmd.Publish(env), publishcmd.Import(env), publishcmd.Mirror(env), publishcmd.Upload(env),
		pullcmd.Pull(env), pullcmd.Verify(env), bootcmd.NBD(env), bootcmd.BootTest(env),
		rescuecmd.Rescue(env),
		servercmd.Init(env.UI), servercmd.Server(env), servercmd.Config(env.UI), servercmd.Dev(env),
		sharecmd.Share(env), sharecmd.Community(env), sharecmd.URL(env), sharecmd.Feed(env),
		statuscmd.Status(env), statuscmd.Advise(env), statuscmd.Wait(env), statuscmd.Limit(env), statuscmd.Pause(env),
		statuscmd.Resume(env), statuscmd.Replicate(env),
		usagecmd.Usage(env), usagecmd.Quota(env), usagecmd.Cost(env), usagecmd.Price(env),
		versioncmd.Version(env), versioncmd.Channel(env), versioncmd.Sign(env), versioncmd.Signature(env),
		versioncmd.Retention(env), versioncmd.Diff(env), versioncmd.Releases(env), versioncmd.Rollout(env),
	}
}
