package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/lookup"
)

const assignmentScopeHelp = "GALLERY[/IMAGE[/VERSION]], an ARM id, or / for everything (default: the selected subscription or resource group)"

func (c aclCommands) roleAssignments() *cobra.Command {
	cmd := &cobra.Command{Use: "assignments", Short: "List role assignments", Args: cobra.NoArgs}
	principal := cmd.Flags().String("principal", "", "list only this principal's assignments")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		l, err := cl.Assignments(cmd.Context(), *principal)
		if err != nil {
			return err
		}
		return c.print(l.Value, c.assignmentTable(cmd.Context(), cl, l.Value...))
	})
	return cmd
}

// assignmentRequest reads ROLE PRINCIPAL and --scope.
func (c aclCommands) assignmentRequest(cmd *cobra.Command, cl *client.Client, args []string) (r v1.AssignmentRequest, err error) {
	r = v1.AssignmentRequest{Role: args[0], Principal: args[1], Scope: cmd.Flag("scope").Value.String()}
	if r.Scope != "" {
		r.Scope, err = c.scope.idOfScope(cmd.Context(), cl, r.Scope)
	}
	return r, err
}

func (c aclCommands) roleAssign() *cobra.Command {
	cmd := &cobra.Command{Use: "assign ROLE PRINCIPAL", Short: "Assign a role to a principal at a scope", Args: cobra.ExactArgs(2)}
	cmd.Flags().String("scope", "", assignmentScopeHelp)
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		request, err := c.assignmentRequest(cmd, cl, args)
		if err != nil {
			return err
		}
		a, err := cl.Assign(cmd.Context(), request)
		if err != nil {
			return err
		}
		c.warnOfMissingScope(cmd.Context(), cl, a.Scope)
		return c.print(a, c.assignmentTable(cmd.Context(), cl, a))
	})
	return cmd
}

func (c aclCommands) roleUnassign() *cobra.Command {
	cmd := &cobra.Command{Use: "unassign ROLE PRINCIPAL | ASSIGNMENT-ID", Short: "Remove a role assignment", Args: cobra.RangeArgs(1, 2)}
	cmd.Flags().String("scope", "", assignmentScopeHelp)
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if len(args) == 1 && cmd.Flags().Changed("scope") {
			return clierr.Usagef("--scope needs both ROLE and PRINCIPAL")
		}
		if len(args) == 1 {
			return cl.Unassign(cmd.Context(), args[0])
		}
		request, err := c.assignmentRequest(cmd, cl, args)
		if err != nil {
			return err
		}
		return cl.UnassignRole(cmd.Context(), request)
	})
	return cmd
}

func (c aclCommands) assignmentTable(ctx context.Context, cl *client.Client, list ...v1.Assignment) table {
	directory := c.labels(ctx, cl, lookup.Directory)
	t := table{head: []string{"ID", "ROLE", "PRINCIPAL", "SUBSCRIPTION", "SCOPE"}}
	for _, a := range list {
		subscription, scope := "-", a.Scope
		if rest, ok := strings.CutPrefix(a.Scope, "/subscriptions/"); ok {
			subscription, rest, _ = strings.Cut(rest, "/")
			if scope = shortResource(a.Scope); rest == "" {
				scope = "(subscription)"
			}
		}
		t.add(a.ID, a.Role, lookup.Names{a.Principal: a.Name}.Label(a.Principal), directory.Label(subscription), scope)
	}
	return t
}
