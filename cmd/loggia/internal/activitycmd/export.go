package activitycmd

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

// diagnosticSetting is the part of ARM's resource that the CLI shows.
type diagnosticSetting struct {
	ID         string `json:"id"`
	Name       string `json:"name"`
	Properties struct {
		Delivery struct {
			Destination  string    `json:"destination"`
			Categories   []string  `json:"categories"`
			Delivered    uint64    `json:"deliveredSequence"`
			FailingSince time.Time `json:"failingSince,omitzero"`
		} `json:"delivery"`
	} `json:"properties"`
}

func activityExportCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "export",
		Short:   "Deliver events to a file, S3 or a webhook (diagnostic settings)",
		Example: "  loggia activity export create audit --destination siem",
	}
	cmd.PersistentFlags().Bool("cluster", false, "exports of the whole cluster instead of the subscription's")
	cmd.AddCommand(activityExportList(env), activityExportCreate(env), activityExportDelete(env))
	return cmd
}

func activityExportList(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the exports and their state",
		Args:    cobra.NoArgs,
		Example: "  loggia activity export list --cluster",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		request, err := input.DiagnosticRequest(cmd, cl, http.MethodGet, nil)
		if err != nil {
			return err
		}
		all, err := client.ARMList[diagnosticSetting](cmd.Context(), cl, request)
		return output.PrintAll(env.UI, diagnosticTable, all, err)
	})
	return cmd
}

func activityExportCreate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create NAME",
		Short:   "Create or replace an export of new events",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia activity export create audit --destination siem --category Administrative,Security",
	}
	destination := cmd.Flags().String("destination", "", "name of an entry of activity.destinations in the server configuration (required)")
	categories := cmd.Flags().StringSlice("category", gallery.EventCategories(), "categories to deliver")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if *destination == "" || strings.Contains(*destination, "/") {
			return clierr.Usagef("--destination must be the name of an entry of activity.destinations")
		}
		var logs []map[string]any
		for _, category := range *categories {
			if err := input.CheckChoice("category", category, gallery.EventCategories()...); err != nil {
				return err
			}
			logs = append(logs, map[string]any{"category": category, "enabled": true})
		}

		request, err := input.DiagnosticRequest(cmd, cl, http.MethodPut, args)
		if err != nil {
			return err
		}
		request.Body = map[string]any{"properties": map[string]any{"storageAccountId": *destination, "logs": logs}}
		var made diagnosticSetting
		if _, err := cl.ARM(cmd.Context(), request, &made); err != nil {
			return err
		}
		return env.UI.Print(made, diagnosticTable(made))
	})
	return cmd
}

func activityExportDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Stop and delete an export",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia activity export delete audit",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		request, err := input.DiagnosticRequest(cmd, cl, http.MethodDelete, args)
		if err != nil {
			return err
		}
		response, err := cl.ARM(cmd.Context(), request, nil)
		if response.Status == http.StatusNoContent {
			return &gallery.Error{
				Kind:     gallery.ErrNotFound,
				Resource: args[0],
				Message:  "no such export; check --subscription and --cluster",
			}
		}
		return err
	})
	return cmd
}

func diagnosticTable(settings ...diagnosticSetting) output.Table {
	t := output.Table{Head: []string{"EXPORT", "DESTINATION", "CATEGORIES", "DELIVERED UP TO", "FAILING SINCE"}}
	for _, s := range settings {
		d := s.Properties.Delivery
		t.Add(s.Name, d.Destination, strings.Join(d.Categories, ","), fmt.Sprint(d.Delivered), printable.Time(d.FailingSince))
	}
	return t
}
