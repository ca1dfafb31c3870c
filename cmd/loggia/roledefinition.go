package main

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
)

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

func (c aclCommands) roleShow() *cobra.Command {
	return &cobra.Command{Use: "show ROLE", Short: "Show the actions of a role", Args: cobra.ExactArgs(1),
		Example: `  loggia acl role show "Image Publisher"`,
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			role, err := findRole(cmd.Context(), cl, args[0])
			if err != nil {
				return err
			}
			return c.print(role, roleTable(role))
		})}
}

func (c aclCommands) roleCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME", Short: "Create a custom role", Args: cobra.ExactArgs(1),
		Long: `Create a role in the tenant of the selected subscription. An action may contain *. To see the actions of
a similar role, run loggia acl role show.`,
		Example: `  loggia acl role create Cleaner --actions "Microsoft.Compute/galleries/*/read,Microsoft.Compute/galleries/images/versions/delete"`}
	var role roleDefinition
	var permission rolePermission
	p, f := &role.Properties, cmd.Flags()
	f.StringSliceVar(&permission.Actions, "actions", nil, "actions that the role allows (required)")
	f.StringSliceVar(&permission.NotActions, "not-actions", nil, "exceptions to --actions")
	f.StringVar(&p.Description, "description", "", "free-text description")
	f.StringSliceVar(&p.AssignableScopes, "scope", nil, "galleries, images or ARM ids at and below which the role can be assigned (default: the selected subscription)")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if len(permission.Actions) == 0 {
			return clierr.Usagef("--actions is required; for examples, run loggia acl role show ROLE")
		}
		if err := cmp.Or(cleanActions("--actions", permission.Actions), cleanActions("--not-actions", permission.NotActions)); err != nil {
			return err
		}
		p.RoleName, p.Permissions = args[0], []rolePermission{permission}
		for i, value := range p.AssignableScopes {
			id, err := c.scope.idOfScope(cmd.Context(), cl, value)
			if err != nil {
				return err
			}
			p.AssignableScopes[i] = id
			c.warnOfMissingScope(cmd.Context(), cl, id)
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
		return c.print(made, roleTable(made))
	})
	return cmd
}

var actionPattern = regexp.MustCompile(`(?i)\*[^/]*$|.+/(read|write|delete|action)$`)

// cleanActions trims the actions and rejects one whose ending can match nothing. In --not-actions, such a typo would
// leave the role with a right that its author meant to remove.
func cleanActions(flag string, actions []string) error {
	for i, action := range actions {
		if actions[i] = strings.TrimSpace(action); !actionPattern.MatchString(actions[i]) {
			return clierr.Usagef("%s %.200q: must end in /read, /write, /delete, /action or *; "+
				"for examples, run loggia acl role show ROLE", flag, action)
		}
	}
	return nil
}

func (c aclCommands) roleDelete() *cobra.Command {
	return &cobra.Command{Use: "delete ROLE", Aliases: []string{"remove"}, Short: "Delete a custom role that has no assignments",
		Args: cobra.ExactArgs(1), Example: "  loggia acl role delete Cleaner",
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			role, err := findRole(cmd.Context(), cl, args[0])
			if err != nil {
				return err
			}
			if role.builtIn() {
				return &gallery.Error{Kind: gallery.ErrNotAllowed, Resource: role.Properties.RoleName, Message: "a built-in role cannot be deleted"}
			}
			_, err = cl.ARM(cmd.Context(), client.ARMRequest{Method: http.MethodDelete, Path: role.ID, APIVersion: roleAPIVersion}, nil)
			return err
		})}
}

// findRole looks a role up by its name or id. A custom role wins over a built-in one of its name, as in an assignment.
func findRole(ctx context.Context, cl *client.Client, name string) (found roleDefinition, err error) {
	sub, err := cl.SubscriptionID(ctx)
	if err != nil {
		return found, err
	}
	all, err := client.ARMList[roleDefinition](ctx, cl, client.ARMRequest{Path: sub.Scope() + roleDefinitionsPath, APIVersion: roleAPIVersion})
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

func roleTable(r roleDefinition) (t table) {
	add := func(label string, values ...string) {
		for _, value := range values {
			t.add(label, value)
			label = ""
		}
	}
	add("Name", r.Properties.RoleName)
	add("ID", r.Name)
	add("Built in", yes(r.builtIn()))
	add("Description", display.Dash(r.Properties.Description))
	add("Assignable at", r.Properties.AssignableScopes...)
	for _, p := range r.Properties.Permissions {
		add("Actions", p.Actions...)
		add("Except", p.NotActions...)
		add("Data actions", p.DataActions...)
		add("Except", p.NotDataActions...)
	}
	return t
}
