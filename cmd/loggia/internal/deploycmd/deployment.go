package deploycmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"loggia/api/azure/template"
	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/gallery"
	"loggia/internal/clierr"
)

func Deployment(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "deployment",
		Short:   "Inspect, cancel and delete template deployments",
		GroupID: cli.GroupResources,
		Example: "  loggia deployment list -g images",
	}
	send := func(method, suffix string) deploymentAction {
		return func(ctx context.Context, cl *client.Client, id string) error {
			_, err := cl.ARM(ctx, client.ARMRequest{Method: method, Path: id + suffix, APIVersion: arm.ResourcesAPIVersion}, nil)
			return err
		}
	}
	show := func(ctx context.Context, cl *client.Client, id string) error { return showDeployment(ctx, env, cl, id) }
	cmd.AddCommand(deploymentList(env),
		deploymentVerb(env, "show", "Show the operations and outputs of a deployment", show),
		deploymentVerb(env, "cancel", "Stop a running deployment and keep what it has written", send(http.MethodPost, "/cancel")),
		deploymentVerb(env, "delete", "Remove a deployment from the history and keep its resources", send(http.MethodDelete, "")))
	return cmd
}

// deploymentScope selects the deployments of the resource group or of the subscription.
type deploymentScope struct{ atSubscription bool }

func (s *deploymentScope) addFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.atSubscription, "subscription-scope", false, "use the subscription instead of a resource group")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if s.atSubscription && cmd.Flags().Changed("resource-group") {
			return clierr.Usagef("--subscription-scope and --resource-group exclude each other")
		}
		return nil
	}
}

// deploymentsPath returns the ARM id of the collection of deployments.
func deploymentsPath(ctx context.Context, conn *connection.Settings, cl *client.Client, s deploymentScope) (string, error) {
	const collection = "/providers/" + gallery.DeploymentType
	if s.atSubscription {
		sub, err := cl.SubscriptionID(ctx)
		return sub.Scope() + collection, err
	}
	group, err := conn.Scope.GroupID(ctx, cl)
	return group + collection, err
}

type deploymentAction func(ctx context.Context, cl *client.Client, id string) error

func deploymentVerb(env *cli.Env, verb, short string, action deploymentAction) *cobra.Command {
	var scope deploymentScope
	cmd := &cobra.Command{
		Use:     verb + " NAME",
		Short:   short,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia deployment " + verb + " gallery -g images",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			request, err := deploymentRequest(cmd.Context(), env.Conn, cl, scope, args[0])
			if err != nil {
				return err
			}
			return action(cmd.Context(), cl, request.Path)
		}),
	}
	scope.addFlag(cmd)
	return cmd
}

func deploymentRequest(ctx context.Context, conn *connection.Settings, cl *client.Client, s deploymentScope,
	name string) (client.ARMRequest, error) {
	if name == "" || notInDeploymentName.MatchString(name) {
		return client.ARMRequest{}, clierr.Usagef("deployment name %.100q: use letters, digits and -_.()", name)
	}
	path, err := deploymentsPath(ctx, conn, cl, s)
	return client.ARMRequest{Path: path + "/" + name, APIVersion: arm.ResourcesAPIVersion}, err
}

func deploymentList(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the deployments of a resource group or subscription",
		Args:    cobra.NoArgs,
		Example: "  loggia deployment list -g images",
	}
	var scope deploymentScope
	scope.addFlag(cmd)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		path, err := deploymentsPath(cmd.Context(), env.Conn, cl, scope)
		if err != nil {
			return err
		}
		all, err := client.ARMList[template.Object](cmd.Context(), cl,
			client.ARMRequest{Path: path, APIVersion: arm.ResourcesAPIVersion})
		if err != nil {
			return err
		}
		t := output.Table{Head: []string{"DEPLOYMENT", "STATE", "MODE", "UPDATED"}}
		for _, d := range all {
			property := func(name string) string { return template.GetText(d, "properties", name) }
			t.Add(template.GetText(d, "name"), property("provisioningState"), property("mode"),
				fmt.Sprintf("%.19sZ", property("timestamp")))
		}
		return env.UI.Print(all, t)
	})
	return cmd
}

// diagnosed is the part of a deployment that holds its warnings.
type diagnosed struct {
	Properties struct{ Diagnostics []template.Warning }
}

func showDeployment(ctx context.Context, env *cli.Env, cl *client.Client, id string) error {
	var raw json.RawMessage
	if _, err := cl.ARM(ctx, client.ARMRequest{Path: id, APIVersion: arm.ResourcesAPIVersion}, &raw); err != nil {
		return err
	}
	d, err := template.Parse(raw)
	if err != nil {
		return err
	}

	var warnings diagnosed
	if err := json.Unmarshal(raw, &warnings); err != nil {
		return err
	}
	printWarnings(env, warnings.Properties.Diagnostics)

	operations, err := client.ARMList[template.Object](ctx, cl,
		client.ARMRequest{Path: id + "/operations", APIVersion: arm.ResourcesAPIVersion})
	if err != nil {
		return err
	}

	t := output.Table{Head: []string{"STEP", "NAME", "RESULT"}}
	for _, op := range operations {
		property := func(path ...string) string { return template.GetText(op["properties"], path...) }
		t.Add(property("changeType"), idInGroup(env.Conn, property("targetResource", "id")),
			cmp.Or(property("statusMessage", "error", "message"), property("statusMessage", "status"), property("provisioningState")))
	}

	outputs, _ := template.Get(d, "properties", "outputs").(template.Object)
	for _, name := range slices.Sorted(maps.Keys(outputs)) {
		t.Add("Output", name, template.Encode(template.Get(outputs[name], "value")))
	}

	result := template.GetText(d, "properties", "provisioningState")
	if failure := template.Get(d, "properties", "error"); failure != nil {
		result += ": " + template.GetText(failure, "target") + ": " + template.GetText(failure, "message")
	}
	t.Add("Deployment", template.GetText(d, "name"), result)
	return env.UI.Print(d, t)
}
