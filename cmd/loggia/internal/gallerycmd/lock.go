package gallerycmd

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/conditional"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/gallery"
	"loggia/internal/printable"
)

func Lock(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "lock",
		Short:   "Protect resources from deletion or change",
		GroupID: cli.GroupAccess,
		Long: `Protect resources from deletion or change. A lock applies to everything below its scope, and to all users.

Without a gallery, the scope is the resource group given by --resource-group, or else the subscription.`,
		Example: "  loggia lock create keep prod/debian",
	}
	input.AddScopeFlag(cmd.PersistentFlags())
	cmd.AddCommand(lockList(env), lockCreate(env), lockDelete(env))
	return cmd
}

func lockList(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list " + arm.TargetUsage,
		Short:   "List the locks above, at and below a scope",
		Args:    cobra.MaximumNArgs(1),
		Example: "  loggia lock list prod",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		scope, err := input.TargetID(&env.Conn.Scope, cmd, cl, args)
		if err != nil {
			return err
		}
		locks, err := client.ARMList[arm.ManagementLock](cmd.Context(), cl,
			client.ARMRequest{Path: scope + arm.LocksPath, APIVersion: arm.LockAPIVersion})
		return output.PrintAll(env.UI, lockTable, locks, err)
	})
	return cmd
}

// lockRequest returns the GET request for the lock that the arguments name.
func lockRequest(conn *connection.Settings, cmd *cobra.Command, cl *client.Client, args []string) (client.ARMRequest, error) {
	if err := gallery.CheckExtensionName(args[0]); err != nil {
		return client.ARMRequest{}, fmt.Errorf("lock %w", err)
	}
	scope, err := input.TargetID(&conn.Scope, cmd, cl, args[1:])
	return client.ARMRequest{Path: scope + arm.LocksPath + "/" + args[0], APIVersion: arm.LockAPIVersion}, err
}

func lockCreate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME " + arm.TargetUsage,
		Short: "Create a lock, or change the given settings of one",
		Args:  cobra.RangeArgs(1, 2),
		Example: `  loggia lock create keep prod/debian/1.0.0 --notes "used by the build farm"
  loggia lock create freeze --resource-group images --level ReadOnly`,
	}
	level := cmd.Flags().String("level", string(gallery.LockCanNotDelete), "CanNotDelete, or ReadOnly to also forbid changes")
	notes := cmd.Flags().String("notes", "", "reason for the lock, up to 512 bytes")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if err := input.CheckChoice("level", *level, string(gallery.LockCanNotDelete), string(gallery.LockReadOnly)); err != nil {
			return err
		}
		request, err := lockRequest(env.Conn, cmd, cl, args)
		if err != nil {
			return err
		}

		var lock arm.ManagementLock
		err = conditional.Retry(func() error {
			body := struct {
				Properties map[string]any `json:"properties"`
			}{map[string]any{"level": *level}}
			stored, err := cl.ARM(cmd.Context(), request, &body)
			missing := errors.Is(err, gallery.ErrNotFound)
			if err != nil && !missing {
				return err
			}
			for flag, value := range map[string]string{"level": *level, "notes": *notes} {
				if cmd.Flags().Changed(flag) {
					body.Properties[flag] = value
				}
			}

			put := request
			put.Method = http.MethodPut
			put.Body = body
			put.If = client.Precondition{IfMatch: stored.ETag, OnlyNew: missing}
			_, err = cl.ARM(cmd.Context(), put, &lock)
			return err
		})
		if err != nil {
			return err
		}
		return env.UI.Print(lock, lockTable(lock))
	})
	return cmd
}

func lockDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete NAME " + arm.TargetUsage,
		Short:   "Delete a lock",
		Args:    cobra.RangeArgs(1, 2),
		Example: "  loggia lock delete keep prod/debian/1.0.0",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		request, err := lockRequest(env.Conn, cmd, cl, args)
		if err != nil {
			return err
		}
		request.Method = http.MethodDelete
		response, err := cl.ARM(cmd.Context(), request, nil)
		if response.Status == http.StatusNoContent {
			return &gallery.Error{
				Kind:     gallery.ErrNotFound,
				Resource: args[0],
				Message:  `no such lock at this scope; "loggia lock list" shows the scope of each lock`,
			}
		}
		return err
	})
	return cmd
}

func lockTable(locks ...arm.ManagementLock) output.Table {
	t := output.Table{Head: []string{"LOCK", "LEVEL", "SCOPE", "NOTES"}}
	for _, l := range locks {
		t.Add(l.Name, l.Properties.Level, arm.ShortResource(strings.TrimSuffix(l.ID, arm.LocksPath+"/"+l.Name)),
			printable.Dash(l.Properties.Notes))
	}
	return t
}
