package main

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
)

const (
	lockAPIVersion = "2020-05-01"
	locksPath      = "/providers/" + gallery.LockType
)

// managementLock is a lock as ARM returns it.
type managementLock struct {
	ID         string `json:"id,omitempty"`
	Name       string `json:"name,omitempty"`
	Properties struct {
		Level string `json:"level"`
		Notes string `json:"notes,omitempty"`
	} `json:"properties"`
}

// lockCommands manages resource locks.
type lockCommands struct{ *cli }

func (c lockCommands) lockCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "lock", Short: "Protect resources from deletion or change", GroupID: groupAccess,
		Long: `Protect resources from deletion or change. A lock applies to everything below its scope, and to all users.

Without a gallery, the scope is the resource group given by --resource-group, or else the subscription.`,
		Example: "  loggia lock create keep prod/debian"}
	addScopeFlag(cmd.PersistentFlags())
	cmd.AddCommand(c.lockList(), c.lockCreate(), c.lockDelete())
	return cmd
}

func (c lockCommands) lockList() *cobra.Command {
	cmd := &cobra.Command{Use: "list " + targetUsage, Short: "List the locks above, at and below a scope",
		Args: cobra.MaximumNArgs(1), Example: "  loggia lock list prod"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		scope, err := c.scope.targetScope(cmd, cl, args)
		if err != nil {
			return err
		}
		locks, err := client.ARMList[managementLock](cmd.Context(), cl, client.ARMRequest{Path: scope + locksPath, APIVersion: lockAPIVersion})
		if err != nil {
			return err
		}
		return c.print(locks, lockTable(locks...))
	})
	return cmd
}

// lockRequest returns the GET request for the lock that the arguments name.
func (c lockCommands) lockRequest(cmd *cobra.Command, cl *client.Client, args []string) (client.ARMRequest, error) {
	if err := gallery.CheckExtensionName(args[0]); err != nil {
		return client.ARMRequest{}, fmt.Errorf("lock %w", err)
	}
	scope, err := c.scope.targetScope(cmd, cl, args[1:])
	return client.ARMRequest{Path: scope + locksPath + "/" + args[0], APIVersion: lockAPIVersion}, err
}

func (c lockCommands) lockCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME " + targetUsage, Short: "Create a lock, or change the given settings of one",
		Args: cobra.RangeArgs(1, 2), Example: `  loggia lock create keep prod/debian/1.0.0 --notes "used by the build farm"
  loggia lock create freeze --resource-group images --level ReadOnly`}
	level := cmd.Flags().String("level", string(gallery.LockCanNotDelete), "CanNotDelete, or ReadOnly to also forbid changes")
	notes := cmd.Flags().String("notes", "", "reason for the lock, up to 512 bytes")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if err := checkChoice("level", *level, string(gallery.LockCanNotDelete), string(gallery.LockReadOnly)); err != nil {
			return err
		}
		request, err := c.lockRequest(cmd, cl, args)
		if err != nil {
			return err
		}
		body := struct {
			Properties map[string]any `json:"properties"`
		}{map[string]any{"level": *level}}
		stored, err := cl.ARM(cmd.Context(), request, &body)
		if err != nil && !errors.Is(err, gallery.ErrNotFound) {
			return err
		}
		for flag, value := range map[string]string{"level": *level, "notes": *notes} {
			if cmd.Flags().Changed(flag) {
				body.Properties[flag] = value
			}
		}
		request.Method, request.Body, request.If.IfMatch = http.MethodPut, body, stored.ETag
		var lock managementLock
		if _, err := cl.ARM(cmd.Context(), request, &lock); err != nil {
			return err
		}
		return c.print(lock, lockTable(lock))
	})
	return cmd
}

func (c lockCommands) lockDelete() *cobra.Command {
	cmd := &cobra.Command{Use: "delete NAME " + targetUsage, Short: "Delete a lock", Args: cobra.RangeArgs(1, 2),
		Example: "  loggia lock delete keep prod/debian/1.0.0"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		request, err := c.lockRequest(cmd, cl, args)
		if err != nil {
			return err
		}
		request.Method = http.MethodDelete
		response, err := cl.ARM(cmd.Context(), request, nil)
		if response.Status == http.StatusNoContent {
			return &gallery.Error{Kind: gallery.ErrNotFound, Resource: args[0],
				Message: `no such lock at this scope; "loggia lock list" shows the scope of each lock`}
		}
		return err
	})
	return cmd
}

func lockTable(locks ...managementLock) table {
	t := table{head: []string{"LOCK", "LEVEL", "SCOPE", "NOTES"}}
	for _, l := range locks {
		t.add(l.Name, l.Properties.Level, shortResource(strings.TrimSuffix(l.ID, locksPath+"/"+l.Name)), display.Dash(l.Properties.Notes))
	}
	return t
}
