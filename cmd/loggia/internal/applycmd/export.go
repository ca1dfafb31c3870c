// Package applycmd implements the commands that keep a gallery's settings in a file: export and apply.
package applycmd

import (
	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/apply"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/gallery"
	"loggia/internal/strictyaml"
)

// connect selects a subscription, and no resource group. The caller closes the client.
func connect(conn *connection.Settings, subscription string) (apply.Options, error) {
	inGroup := func(group string) (*client.Client, error) {
		return conn.ClientIn(arm.Scope{Subscription: subscription, ResourceGroup: group})
	}
	cl, err := inGroup("")
	return apply.Options{Client: cl, InGroup: inGroup, KeyWait: arm.KeyWaitTimeout}, err
}

func subscriptionID(cmd *cobra.Command, conn *connection.Settings, name string) (gallery.SubscriptionID, error) {
	cl, err := conn.ClientIn(arm.Scope{Subscription: name})
	if err != nil {
		return "", err
	}
	defer cl.Close()
	return cl.SubscriptionID(cmd.Context())
}

func Export(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "export [GALLERY...]",
		GroupID: cli.GroupResources,
		Short:   "Print the settings of galleries as a file for loggia apply",
		Long: `Print the settings of a subscription as YAML: galleries, definitions, channels, mirrors, feeds, sharing, locks,
encryption sets, principals, roles and assignments. With galleries or --resource-group, print only those galleries
and what they refer to.

The output is sorted, and omits defaults, secrets, versions and the positions of channels. Comments at its top say
what else was left out, such as the kinds that you may not read.`,
		Example: "  loggia export > gallery.yaml\n  loggia export prod > prod.yaml",
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		scope := env.Conn.Scope
		o, err := connect(env.Conn, scope.Subscription)
		if err != nil {
			return err
		}
		defer o.Client.Close()
		exported, err := apply.Export(cmd.Context(), o, apply.Selection{Galleries: args, ResourceGroup: scope.ResourceGroup})
		if err != nil {
			return err
		}
		for _, note := range exported.Notes {
			env.UI.Warn(note)
		}
		if env.UI.Format == "json" {
			return env.UI.Print(strictyaml.Plain(exported.File), output.Table{})
		}
		text, err := exported.YAML()
		if err == nil {
			_, err = env.UI.Out.Write(text)
		}
		return err
	}
	return cmd
}
