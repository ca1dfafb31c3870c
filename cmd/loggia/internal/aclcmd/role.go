package aclcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/cmd/loggia/workflow/roleactions"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

const assignmentScopeHelp = "GALLERY[/IMAGE[/VERSION or CHANNEL]], an ARM id, or / for everything " +
	"(default: the selected subscription or resource group)"

func roleAssignments(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "assignments", Short: "List role assignments", Args: cobra.NoArgs}
	principal := cmd.Flags().String("principal", "", "list only this principal's assignments")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		l, err := cl.Assignments(cmd.Context(), *principal)
		if err != nil {
			return err
		}
		return env.UI.Print(l.Value, assignmentTable(cmd.Context(), env.UI, cl, l.Value...))
	})
	return cmd
}

// assignmentRequest reads ROLE PRINCIPAL and --scope.
func assignmentRequest(conn *connection.Settings, cmd *cobra.Command, cl *client.Client,
	args []string) (r v1.AssignmentRequest, err error) {
	r = v1.AssignmentRequest{Role: args[0], Principal: args[1], Scope: cmd.Flag("scope").Value.String()}
	if r.Scope != "" {
		r.Scope, err = conn.Scope.IDOfScope(cmd.Context(), cl, r.Scope)
	}
	return r, err
}

func roleAssign(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "assign ROLE PRINCIPAL", Short: "Assign a role to a principal at a scope", Args: cobra.ExactArgs(2)}
	cmd.Flags().String("scope", "", assignmentScopeHelp)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		request, err := assignmentRequest(env.Conn, cmd, cl, args)
		if err != nil {
			return err
		}
		a, err := cl.Assign(cmd.Context(), request)
		if err != nil {
			return err
		}
		checkName(cmd.Context(), env.UI, cl, args[1])
		warnOfMissingScope(cmd.Context(), env.UI, cl, a.Scope)
		return env.UI.Print(a, assignmentTable(cmd.Context(), env.UI, cl, a))
	})
	return cmd
}

func roleUnassign(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "unassign ROLE PRINCIPAL | ASSIGNMENT-ID", Short: "Remove a role assignment", Args: cobra.RangeArgs(1, 2)}
	cmd.Flags().String("scope", "", assignmentScopeHelp)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if len(args) == 1 && cmd.Flags().Changed("scope") {
			return clierr.Usagef("--scope needs both ROLE and PRINCIPAL")
		}
		if len(args) == 1 {
			return cl.Unassign(cmd.Context(), args[0])
		}
		request, err := assignmentRequest(env.Conn, cmd, cl, args)
		if err != nil {
			return err
		}
		checkName(cmd.Context(), env.UI, cl, args[1])
		return cl.UnassignRole(cmd.Context(), request)
	})
	return cmd
}

func assignmentTable(ctx context.Context, ui *output.Printer, cl *client.Client, list ...v1.Assignment) output.Table {
	directory := describe.Labels(ctx, ui, cl, lookup.Directory)
	principals := describe.Labels(ctx, ui, cl, lookup.Principals)
	t := output.Table{Head: []string{"ID", "ROLE", "PRINCIPAL", "SUBSCRIPTION", "SCOPE"}}
	for _, a := range list {
		subscription := "-"
		scope := a.Scope
		if rest, ok := strings.CutPrefix(a.Scope, "/subscriptions/"); ok {
			subscription, rest, _ = strings.Cut(rest, "/")
			scope = arm.ShortResource(a.Scope)
			if rest == "" {
				scope = "(subscription)"
			}
		}
		t.Add(a.ID, a.Role, cmp.Or(principals[a.Principal], a.Name, a.Principal), directory.Label(subscription), scope)
	}
	return t
}

// warnOfMissingScope catches a typo in the scope of a role, which the cluster accepts: the resource may be created later.
func warnOfMissingScope(ctx context.Context, ui *output.Printer, cl *client.Client, id string) {
	if strings.Trim(id, "/") == "" || !errors.Is(readScope(ctx, cl, id), gallery.ErrNotFound) {
		return
	}
	warning := fmt.Sprintf("warning: the scope %s does not exist; the role applies once it is created", id)
	if name, _, err := arm.ParseResourceID(id); err == nil {
		warning += complete.DidYouMean(ctx, cl, name)
	}
	fmt.Fprintln(ui.Err, printable.Line(warning))
}

// readScope returns the error of reading the resource with an id. ARM does not serve channels, so it reads those on /v1.
func readScope(ctx context.Context, cl *client.Client, id string) error {
	if name, of, err := arm.ParseResourceID(id); err == nil && strings.EqualFold(path.Base(path.Dir(id)), "channels") {
		if selected, err := cl.SubscriptionID(ctx); err != nil || string(selected) != of.Subscription {
			return err
		}
		n := strings.Split(name, "/")
		_, err := cl.Channel(ctx, n[0], n[1], strings.ToLower(n[2]))
		return err
	}
	apiVersion := arm.ResourcesAPIVersion
	if strings.Contains(strings.ToLower(id), "/providers/microsoft.compute/galleries/") {
		apiVersion = arm.SharingAPIVersion
	} else if strings.Contains(strings.ToLower(id), "/providers/") {
		apiVersion = arm.EncryptionSetAPIVersion // also of disks and snapshots
	}
	_, err := cl.ARM(ctx, client.ARMRequest{Path: id, APIVersion: apiVersion}, nil)
	return err
}

const (
	roleAPIVersion      = "2022-04-01"
	roleDefinitionsPath = "/providers/Microsoft.Authorization/roleDefinitions"
)

// roleDefinition is a role as ARM returns it.
type roleDefinition struct {
	ID         string `json:"id,omitempty"`
	Name       string `json:"name,omitempty"` // a UUID
	Properties struct {
		RoleName         string           `json:"roleName"`
		Type             string           `json:"type,omitempty"`
		Description      string           `json:"description"`
		Permissions      []rolePermission `json:"permissions"`
		AssignableScopes []string         `json:"assignableScopes"`
	} `json:"properties"`
}

type rolePermission struct {
	Actions        []string `json:"actions"`
	NotActions     []string `json:"notActions"`
	DataActions    []string `json:"dataActions"`
	NotDataActions []string `json:"notDataActions"`
}

func (r roleDefinition) builtIn() bool { return r.Properties.Type == "BuiltInRole" }

func roleShow(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "show ROLE",
		Short:   "Show the actions of a role",
		Args:    cobra.ExactArgs(1),
		Example: `  loggia acl role show "Image Publisher"`,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			role, err := findRole(cmd.Context(), cl, args[0])
			if err != nil {
				return err
			}
			return env.UI.Print(role, roleTable(role))
		}),
	}
}

func roleCreate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a custom role",
		Args:  cobra.ExactArgs(1),
		Long: `Create a role in the tenant of the selected subscription. An action may contain *. To see the actions of
a similar role, run loggia acl role show.`,
		Example: `  loggia acl role create Cleaner --actions ` +
			`"Microsoft.Compute/galleries/*/read,Microsoft.Compute/galleries/images/versions/delete"`,
	}

	var role roleDefinition
	var permission rolePermission
	p := &role.Properties
	f := cmd.Flags()
	f.StringSliceVar(&permission.Actions, "actions", nil, "actions that the role allows (required)")
	f.StringSliceVar(&permission.NotActions, "not-actions", nil, "exceptions to --actions")
	f.StringVar(&p.Description, "description", "", "free-text description")
	f.StringSliceVar(&p.AssignableScopes, "scope", nil,
		"galleries, images or ARM ids at and below which the role can be assigned (default: the selected subscription)")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if len(permission.Actions) == 0 {
			return clierr.Usagef("--actions is required; for examples, run loggia acl role show ROLE")
		}
		err := cmp.Or(cleanActions("--actions", permission.Actions, roleactions.Check),
			cleanActions("--not-actions", permission.NotActions, roleactions.CheckException))
		if err != nil {
			return err
		}

		p.RoleName = args[0]
		p.Permissions = []rolePermission{permission}
		for i, value := range p.AssignableScopes {
			id, err := env.Conn.Scope.IDOfScope(cmd.Context(), cl, value)
			if err != nil {
				return err
			}
			p.AssignableScopes[i] = id
			warnOfMissingScope(cmd.Context(), env.UI, cl, id)
		}
		if len(p.AssignableScopes) == 0 {
			sub, err := cl.SubscriptionID(cmd.Context())
			if err != nil {
				return err
			}
			p.AssignableScopes = []string{sub.Scope()}
		}

		path := strings.TrimSuffix(p.AssignableScopes[0], "/") + roleDefinitionsPath + "/" + uuid.NewString()
		var made roleDefinition
		request := client.ARMRequest{Method: http.MethodPut, Path: path, APIVersion: roleAPIVersion, Body: role}
		if _, err := cl.ARM(cmd.Context(), request, &made); err != nil {
			return err
		}
		return env.UI.Print(made, roleTable(made))
	})
	return cmd
}

// cleanActions trims the actions, and refuses one that fails a check.
func cleanActions(flag string, actions []string, check func(string) error) error {
	for i, action := range actions {
		actions[i] = strings.TrimSpace(action)
		if err := check(actions[i]); err != nil {
			return clierr.Usagef("%s %.200q: %v; for examples, run loggia acl role show ROLE", flag, action, err)
		}
	}
	return nil
}

func roleDelete(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "delete ROLE",
		Aliases: []string{"remove"},
		Short:   "Delete a custom role that has no assignments",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia acl role delete Cleaner",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			role, err := findRole(cmd.Context(), cl, args[0])
			if err != nil {
				return err
			}
			if role.builtIn() {
				return &gallery.Error{
					Kind:     gallery.ErrNotAllowed,
					Resource: role.Properties.RoleName,
					Message:  "a built-in role cannot be deleted",
				}
			}
			_, err = cl.ARM(cmd.Context(), client.ARMRequest{Method: http.MethodDelete, Path: role.ID, APIVersion: roleAPIVersion}, nil)
			return err
		}),
	}
}

// findRole looks a role up by its name or id. A custom role wins over a built-in one of its name, as in an assignment.
func findRole(ctx context.Context, cl *client.Client, name string) (found roleDefinition, err error) {
	sub, err := cl.SubscriptionID(ctx)
	if err != nil {
		return found, err
	}
	all, err := client.ARMList[roleDefinition](ctx, cl,
		client.ARMRequest{Path: sub.Scope() + roleDefinitionsPath, APIVersion: roleAPIVersion})
	for _, role := range all {
		named := strings.EqualFold(name, role.Properties.RoleName) || strings.EqualFold(name, role.Name) || strings.EqualFold(name, role.ID)
		if named && (found.ID == "" || found.builtIn()) {
			found = role
		}
	}
	if err == nil && found.ID == "" {
		err = &gallery.Error{Kind: gallery.ErrNotFound, Resource: name, Message: "no such role; see loggia acl role list"}
	}
	return found, err
}

func roleTable(r roleDefinition) (t output.Table) {
	add := func(label string, values ...string) {
		for _, value := range values {
			t.Add(label, value)
			label = ""
		}
	}
	add("Name", r.Properties.RoleName)
	add("ID", r.Name)
	add("Built in", output.YesNo(r.builtIn()))
	add("Description", printable.Dash(r.Properties.Description))
	add("Assignable at", r.Properties.AssignableScopes...)
	for _, p := range r.Properties.Permissions {
		add("Actions", p.Actions...)
		add("Except", p.NotActions...)
		add("Data actions", p.DataActions...)
		add("Except", p.NotDataActions...)
	}
	return t
}
