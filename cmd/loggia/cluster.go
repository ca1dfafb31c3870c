package main

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/lookup"
)

// clusterCommands manages regions and members.
type clusterCommands struct{ *cli }

func (c clusterCommands) regionCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "region", Short: "Manage regions"}
	cmd.AddCommand(c.regionAccessCommands()...)
	var lost bool
	del := &cobra.Command{Use: "remove REGION", Short: "Remove a region that no version targets or depends on", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		r, err := cl.RemoveRegion(cmd.Context(), args[0], lost)
		if err != nil {
			return err
		}
		t := table{}
		for _, a := range r.Resources {
			t.add(a.Name, a.State, a.Kind, a.ID)
		}
		if len(r.Resources) == 0 { // from an older node
			for _, v := range r.NoSource {
				t.add(v, "NoSource")
			}
		}
		return c.print(r, t)
	})}
	del.Flags().BoolVar(&lost, "lost", false, "remove a permanently lost region, and list the versions, snapshots and disks that had their only replica there")
	cmd.AddCommand(
		&cobra.Command{Use: "list", Short: "List the regions", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			l, err := cl.Regions(cmd.Context())
			if err != nil {
				return err
			}
			return c.print(l.Value, regionTable(l.Value...))
		})},
		&cobra.Command{Use: "show REGION", Short: "Show a region and its stores", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			r, err := cl.Region(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return c.printRegion(r)
		})},
		del, c.regionDrain(), c.distanceCommand(),
	)
	return cmd
}

// printRegion prints a region. Table output adds its bandwidth limits and link costs.
func (c clusterCommands) printRegion(r v1.Region) error {
	if err := c.print(r, regionTable(r)); err != nil || !c.printsTables() {
		return err
	}
	var more []table
	if len(r.Limits) > 0 {
		more = append(more, limitTable(r.Limits...))
	}
	if len(r.Distances) > 0 {
		more = append(more, distanceTable(r.Distances...))
	}
	for _, t := range more {
		fmt.Fprintln(c.out)
		if err := c.print(r, t); err != nil {
			return err
		}
	}
	return nil
}

func regionTable(list ...v1.Region) table {
	t := table{head: []string{"REGION", "NODES", "STORE", "KIND", "ZONE", "CLASS", "STATE", "FREE", "TOTAL"}}
	for _, r := range list {
		name, nodes := r.Name, fmt.Sprint(r.Nodes)
		if r.Restricted {
			name += " (restricted)"
		}
		for _, s := range r.Stores {
			free, total := "-", "-"
			if s.Total > 0 {
				free, total = display.Size(s.Free), display.Size(s.Total)
			}
			state := s.State
			if s.Reason != "" {
				state += " (" + s.Reason + ")"
			}
			t.add(name, nodes, s.Name, s.Kind, display.Dash(s.Zone), s.Class, state, free, total)
			name, nodes = "", ""
		}
		if len(r.Stores) == 0 {
			t.add(name, nodes, "-", "-", "-", "-", "-", "-", "-")
		}
	}
	return t
}

func (c clusterCommands) membersCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the cluster's nodes", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		l, err := cl.Members(cmd.Context())
		if err != nil {
			return err
		}
		t := table{head: []string{"NODE", "REGION", "ZONE", "ADDRESS", "SEAT", "LEADER", "GOSSIP", "VERSION"}}
		for _, m := range l.Value {
			t.add(m.ID, m.Region, display.Dash(m.Zone), m.Address, m.Seat, yes(m.Leader), display.Dash(m.Alive), m.Version)
		}
		return c.print(l.Value, t)
	})}
	cmd := &cobra.Command{Use: "members", Short: "List and manage the cluster's nodes", Args: cobra.NoArgs, RunE: list.RunE,
		Long: "List and manage the cluster's nodes. NODE is an id, its first 8 characters, an address, a host name, or a region with one node."}
	cmd.AddCommand(list, c.removeMemberCommand(), c.joinTokenCommand())
	return cmd
}

func (c clusterCommands) removeMemberCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{Use: "remove NODE", Short: "Remove a node permanently; its id cannot be reused", Args: cobra.ExactArgs(1),
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			if force {
				return cl.ForceRemoveMember(cmd.Context(), args[0])
			}
			return cl.RemoveMember(cmd.Context(), args[0])
		})}
	cmd.Flags().BoolVar(&force, "force", false, "remove it even if no other node can use its encryption key")
	return cmd
}

func (c clusterCommands) joinTokenCommand() *cobra.Command {
	var r v1.JoinTokenRequest
	cmd := &cobra.Command{Use: "join-token", Short: "Create a single-use token for joining a node", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		tok, err := cl.JoinToken(cmd.Context(), r)
		if err != nil {
			return err
		}
		return c.print(tok, table{rows: [][]string{{tok.Token}}})
	})}
	f := cmd.Flags()
	f.StringVar(&r.Region, "region", "", "region of the node (required)")
	f.StringVar(&r.Zone, "zone", "", "zone of the node")
	f.StringVar(&r.Seat, "seat", "standby", "Raft role: voter or standby (non-voter)")
	f.StringVar(&r.TTL, "ttl", "24h", "lifetime of the token")
	return cmd
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func (c clusterCommands) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Manage access tokens"}
	var r v1.TokenRequest
	create := &cobra.Command{Use: "create NAME", Short: "Create an access token and show its secret once", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		r.Name = args[0]
		t, err := cl.CreateToken(cmd.Context(), r)
		if err != nil {
			return err
		}
		found, err := lookup.Token(cmd.Context(), cl, t.Name)
		c.warnIfNameTaken("token", t.Name, t.ID, found, err)
		return c.print(t, table{rows: [][]string{{t.Secret}}})
	})}
	create.Flags().StringVar(&r.Principal, "principal", "", "principal that the token acts as (default: you)")
	create.Flags().StringVar(&r.TTL, "ttl", "", "lifetime, such as 30d (default: does not expire)")
	cmd.AddCommand(create,
		&cobra.Command{Use: "list", Short: "List the access tokens", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			l, err := cl.Tokens(cmd.Context())
			if err != nil {
				return err
			}
			t := table{head: []string{"ID", "NAME", "PRINCIPAL", "CREATED", "EXPIRES"}}
			principals := c.labels(cmd.Context(), cl, lookup.Principals)
			for _, k := range l.Value {
				t.add(k.ID, k.Name, cmp.Or(principals.Label(k.Principal), "(operator)"), display.Time(k.Created), display.Time(k.Expires))
			}
			return c.print(l.Value, t)
		})},
		&cobra.Command{Use: "delete TOKEN", Short: "Revoke an access token, by name or id", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			id, err := lookup.Token(cmd.Context(), cl, args[0])
			if err != nil {
				return err
			}
			return cl.DeleteToken(cmd.Context(), id)
		})},
	)
	return cmd
}
