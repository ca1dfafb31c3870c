package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// The groups of `loggia help`. A top-level command sets one as its GroupID, or is listed in helpGroups.
const (
	groupImages      = "images"
	groupResources   = "resources"
	groupReplication = "replication"
	groupAccess      = "access"
	groupCluster     = "cluster"
)

var helpGroups = []struct {
	id, title string
	commands  []string
}{
	{groupImages, "Publish and use images:", []string{"publish", "import", "upload", "pull", "verify"}},
	{groupResources, "Manage resources:", []string{"gallery", "image", "version", "app", "resource-group"}},
	{groupReplication, "Monitor and control replication:", []string{"status", "wait", "pause", "resume", "limit"}},
	{groupAccess, "Log in and control access:", []string{"login", "logout", "whoami", "token", "acl"}},
	{groupCluster, "Run a cluster:", []string{"dev", "server", "config", "members", "region", "store", "operator"}},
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
