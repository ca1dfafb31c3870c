package root

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/internal/terminal"
)

var helpGroups = []struct {
	id, title string
	commands  []string
}{
	{cli.GroupRelease, "Publish and release images:", []string{"publish", "import", "upload"}},
	{cli.GroupImages, "Use images:", []string{"pull", "verify"}},
	{cli.GroupResources, "Manage resources:", []string{"gallery", "image", "version", "app", "resource-group"}},
	{cli.GroupReplication, "Monitor and control replication:", []string{"status", "wait", "replicate", "pause", "resume", "limit"}},
	{cli.GroupAccess, "Log in and control access:", []string{"login", "logout", "whoami", "token", "acl"}},
	{cli.GroupCluster, "Run a cluster:", []string{"dev", "server", "config", "members", "region", "store", "operator"}},
}

// dailyCommands are those that the help of the root command lists.
var dailyCommands = strings.Fields(`boot-test channel import ls mirror publish rollout sign agent host pull apply gallery image version
	status wait acl context login ui dev doctor init members server`)

// shortenRootHelp makes the help of the root command list only dailyCommands. The other commands appear in "loggia help
// all", and stay visible to completion and suggestions. It also makes "loggia help WORD" search for the word as a topic
// if no command has that name.
func shortenRootHelp(root *cobra.Command) {
	show := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		help, _, _ := root.Find([]string{"help"})
		topic := help.Flags().Args()
		_, rest, _ := root.Find(topic)
		if cmd != root && help != root && len(rest) > 0 && explainTopic(cmd.OutOrStdout(), root, topic) {
			return // the topic only starts with the name of a command
		}
		if cmd != root || help.Flags().Arg(0) == "all" {
			show(cmd, args)
			return
		}
		if help != root && len(topic) > 0 { // no command has that name
			if !explainTopic(cmd.OutOrStdout(), root, topic) {
				cmd.Printf("Loggia knows no such topic: %.80q. Use \"loggia help all\" for all commands.\n", strings.Join(topic, " "))
			}
			return
		}

		for _, sub := range root.Commands() {
			sub.Hidden = !slices.Contains(dailyCommands, sub.Name())
		}
		show(cmd, args)
		cmd.Println(`Use "loggia help all" for all commands, including those for stores, backups, sharing and retention.`)
		cmd.Println(`Use "loggia help TOPIC" for the commands and the pages of the manual on a topic, such as backups.`)
	})
}

// addHelp groups the top-level commands and attaches the examples.
func addHelp(root *cobra.Command) {
	for _, group := range helpGroups {
		root.AddGroup(&cobra.Group{ID: group.id, Title: group.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(group.commands, cmd.Name()) {
				cmd.GroupID = group.id
			}
		}
	}
	for line := range strings.Lines(examples) {
		if cmd, _, err := root.Find(strings.Fields(line)[1:]); err == nil {
			cmd.Example = strings.Trim(cmd.Example+"\n  "+line, "\n")
		}
	}
	root.Example = `  loggia dev --regions west,east
  loggia publish disk.qcow2 prod/debian/1.0.0 --regions west,east
  loggia pull prod/debian/latest -o disk.raw`
	inheritExamples(root)
	shortenRootHelp(root)
	fitHelpToTerminal(root)
}

// fitHelpToTerminal wraps all help at the width of the terminal. Help that goes to a pipe or a file keeps its lines.
func fitHelpToTerminal(root *cobra.Command) {
	show := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		out := root.OutOrStdout()
		if !terminal.IsTerminal(out) {
			show(cmd, args)
			return
		}
		var help strings.Builder
		root.SetOut(&help)
		show(cmd, args)
		root.SetOut(out)
		width, _ := terminal.Size(out)
		fmt.Fprint(out, output.FitHelp(help.String(), width))
	})
}

// inheritExamples gives a parent command without an example the first example of each subcommand.
func inheritExamples(cmd *cobra.Command) {
	var lines []string
	for _, sub := range cmd.Commands() {
		inheritExamples(sub)
		if first, _, _ := strings.Cut(sub.Example, "\n"); first != "" && !strings.HasSuffix(first, `\`) {
			lines = append(lines, first)
		}
	}
	if cmd.Example == "" {
		cmd.Example = strings.Join(lines, "\n")
	}
}
