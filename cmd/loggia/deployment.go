package main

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
	"loggia/gallery"
)

func (c deployCommands) deploymentCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "deployment", Short: "Inspect, cancel and delete template deployments", GroupID: groupResources,
		Example: "  loggia deployment list -g images"}
	send := func(method, suffix string) deploymentAction {
		return func(ctx context.Context, cl *client.Client, id string) error {
			_, err := cl.ARM(ctx, client.ARMRequest{Method: method, Path: id + suffix, APIVersion: resourcesAPIVersion}, nil)
			return err
		}
	}
	cmd.AddCommand(c.deploymentList(),
		c.deploymentVerb("show", "Show the operations and outputs of a deployment", c.showDeployment),
		c.deploymentVerb("cancel", "Stop a running deployment and keep what it has written", send(http.MethodPost, "/cancel")),
		c.deploymentVerb("delete", "Remove a deployment from the history and keep its resources", send(http.MethodDelete, "")))
	return cmd
}

type deploymentAction func(ctx context.Context, cl *client.Client, id string) error

func (c deployCommands) deploymentVerb(verb, short string, action deploymentAction) *cobra.Command {
	return &cobra.Command{Use: verb + " NAME", Short: short, Args: cobra.ExactArgs(1),
		Example: "  loggia deployment " + verb + " gallery -g images",
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			request, err := c.deploymentRequest(cmd.Context(), cl, args[0])
			if err != nil {
				return err
			}
			return action(cmd.Context(), cl, request.Path)
		})}
}

func (c deployCommands) deploymentRequest(ctx context.Context, cl *client.Client, name string) (client.ARMRequest, error) {
	if name == "" || notInDeploymentName.MatchString(name) {
		return client.ARMRequest{}, usageError{fmt.Errorf("deployment name %.100q: use letters, digits and -_.()", name)}
	}
	group, err := c.scope.groupID(ctx, cl)
	return client.ARMRequest{Path: group + "/providers/" + gallery.DeploymentType + "/" + name, APIVersion: resourcesAPIVersion}, err
}

func (c deployCommands) deploymentList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the deployments of a resource group", Args: cobra.NoArgs,
		Example: "  loggia deployment list -g images"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		group, err := c.scope.groupID(cmd.Context(), cl)
		if err != nil {
			return err
		}
		all, err := client.ARMList[template.Object](cmd.Context(), cl,
			client.ARMRequest{Path: group + "/providers/" + gallery.DeploymentType, APIVersion: resourcesAPIVersion})
		if err != nil {
			return err
		}
		t := table{head: []string{"DEPLOYMENT", "STATE", "MODE", "UPDATED"}}
		for _, d := range all {
			property := func(name string) string { return template.GetText(d, "properties", name) }
			t.add(template.GetText(d, "name"), property("provisioningState"), property("mode"), fmt.Sprintf("%.19sZ", property("timestamp")))
		}
		return c.print(all, t)
	})
	return cmd
}

func (c deployCommands) showDeployment(ctx context.Context, cl *client.Client, id string) error {
	var raw json.RawMessage
	if _, err := cl.ARM(ctx, client.ARMRequest{Path: id, APIVersion: resourcesAPIVersion}, &raw); err != nil {
		return err
	}
	d, err := template.Parse(raw)
	if err != nil {
		return err
	}
	operations, err := client.ARMList[template.Object](ctx, cl, client.ARMRequest{Path: id + "/operations", APIVersion: resourcesAPIVersion})
	if err != nil {
		return err
	}
	t := table{head: []string{"STEP", "NAME", "RESULT"}}
	for _, op := range operations {
		property := func(path ...string) string { return template.GetText(op["properties"], path...) }
		t.add(property("changeType"), c.idInGroup(property("targetResource", "id")),
			cmp.Or(property("statusMessage", "error", "message"), property("statusMessage", "status"), property("provisioningState")))
	}
	outputs, _ := template.Get(d, "properties", "outputs").(template.Object)
	for _, name := range slices.Sorted(maps.Keys(outputs)) {
		t.add("Output", name, template.Encode(template.Get(outputs[name], "value")))
	}
	result := template.GetText(d, "properties", "provisioningState")
	if failure := template.Get(d, "properties", "error"); failure != nil {
		result += ": " + template.GetText(failure, "target") + ": " + template.GetText(failure, "message")
	}
	t.add("Deployment", template.GetText(d, "name"), result)
	return c.print(d, t)
}
