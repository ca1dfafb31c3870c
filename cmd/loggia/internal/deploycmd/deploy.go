// Package deploycmd implements loggia deploy and deployment.
package deploycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/azure/deploy"
	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/progress"
)

type deployOptions struct {
	deploymentScope
	file, name, mode, location string
	parameters                 []string
	whatIf, noWait             bool
}

func Deploy(env *cli.Env) *cobra.Command {
	var o deployOptions
	cmd := &cobra.Command{
		Use:     "deploy",
		Short:   "Deploy an ARM template to a resource group or subscription",
		GroupID: cli.GroupResources,
		Args:    cobra.NoArgs,
		Long: `Deploy an ARM template, or the JSON that "bicep build" writes, and wait for the result.
The deployment runs in the cluster and continues if the command is interrupted.`,
		Example: `  loggia deploy -f gallery.json -p gallery.parameters.json --what-if
  loggia deploy -g images -f gallery.json -p galleryName=golden
  loggia deploy --subscription-scope -f subscription.json -p team=web`,
	}

	f := cmd.Flags()
	f.StringVarP(&o.file, "file", "f", "", "template file, or - for standard input (required)")
	f.StringArrayVarP(&o.parameters, "parameters", "p", nil, "parameter file or NAME=VALUE; repeatable, and later values win")
	f.StringVar(&o.name, "name", "", "name of the deployment (default: the name of the file)")
	f.StringVar(&o.mode, "mode", deploy.Incremental,
		"Incremental, or Complete to delete the group's resources that are not in the template")
	f.BoolVar(&o.whatIf, "what-if", false, "show the changes without making them")
	f.BoolVar(&o.noWait, "no-wait", false, "return once the deployment has started")
	f.StringVar(&o.location, "location", "", "region that deployment().location returns at subscription scope (default: the node's region)")
	o.addFlag(cmd)
	output.AddYesFlag(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		body, err := o.body(cmd.InOrStdin())
		if err != nil {
			return clierr.Usage(err)
		}

		if strings.EqualFold(o.mode, deploy.Complete) && !o.whatIf && !o.atSubscription {
			if err := env.UI.Confirm(cmd, fmt.Sprintf("Permanently delete everything in resource group %s that is not in the template "+
				"(--what-if lists it)?", cmp.Or(env.Conn.Scope.ResourceGroup, gallery.DefaultGroup))); err != nil {
				return err
			}
		}
		return withFaultDetails(runDeployment(cmd.Context(), env, cl, o, body))
	})
	return cmd
}

var notInDeploymentName = regexp.MustCompile(`[^-\w.()]+`)

func (o deployOptions) deploymentName() string {
	if o.name != "" || o.file == "-" {
		return cmp.Or(o.name, "stdin")
	}
	name := notInDeploymentName.ReplaceAllString(strings.TrimSuffix(filepath.Base(o.file), filepath.Ext(o.file)), "-")
	return name[:min(len(name), 64)]
}

func (o deployOptions) body(stdin io.Reader) (template.Object, error) {
	if o.file == "" {
		return nil, errors.New("--file is required")
	}
	if !strings.EqualFold(o.mode, deploy.Incremental) && !strings.EqualFold(o.mode, deploy.Complete) {
		return nil, fmt.Errorf("--mode: %q: must be Incremental or Complete", o.mode)
	}
	if o.location != "" && !o.atSubscription {
		return nil, errors.New("--location needs --subscription-scope")
	}
	document, err := readTemplateFile(o.file, stdin)
	if err != nil {
		return nil, fmt.Errorf("--file: %w", err)
	}
	if strings.Contains(strings.ToLower(template.GetText(document, "$schema")), "subscriptiondeploymenttemplate") && !o.atSubscription {
		return nil, fmt.Errorf("--file: %s is a template for a subscription: add --subscription-scope", o.file)
	}
	parameters := template.Object{}
	for _, arg := range o.parameters {
		given, err := readParameters(document, arg, stdin)
		if err != nil {
			return nil, fmt.Errorf("--parameters: %w", err)
		}
		maps.DeleteFunc(parameters, func(name string, _ any) bool { return template.Get(given, name) != nil })
		maps.Copy(parameters, given)
	}
	return template.Object{"properties": template.Object{"mode": o.mode, "template": document, "parameters": parameters}}, nil
}

func readParameters(document template.Object, arg string, stdin io.Reader) (template.Object, error) {
	if strings.HasPrefix(arg, "{") {
		return template.Parse([]byte(arg))
	}
	if name, text, ok := strings.Cut(arg, "="); ok && !strings.ContainsAny(name, "/@") {
		value, err := template.ParameterValue(document, name, text)
		return template.Object{name: template.Object{"value": value}}, err
	}
	file, err := readTemplateFile(strings.TrimPrefix(arg, "@"), stdin)
	if inner, ok := template.Get(file, "parameters").(template.Object); ok {
		return inner, nil
	}
	return file, err
}

func readTemplateFile(path string, in io.Reader) (template.Object, error) {
	const maxFile = 4 * template.MaxSize // comments and indentation are not sent
	if verb := map[string]string{".bicep": "build", ".bicepparam": "build-params"}[filepath.Ext(path)]; verb != "" {
		return nil, fmt.Errorf("%s: compile it to JSON first with \"bicep %s\"", path, verb)
	}
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFile+1))
	if err != nil {
		return nil, err
	} else if len(data) > maxFile {
		return nil, fmt.Errorf("%s: larger than %d MiB", path, maxFile>>20)
	}
	document, err := template.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return document, nil
}

func runDeployment(ctx context.Context, env *cli.Env, cl *client.Client, o deployOptions, body template.Object) error {
	request, err := deploymentRequest(ctx, env.Conn, cl, o.deploymentScope, o.deploymentName())
	if err != nil {
		return err
	}
	if o.atSubscription {
		me, err := cl.Me(ctx)
		if err != nil {
			return err
		}
		body["location"] = cmp.Or(o.location, cl.AwayFrom(), me.Region)
	}

	request.Method = http.MethodPut
	request.Body = body
	if o.whatIf {
		return whatIf(ctx, env, cl, request)
	}

	var accepted diagnosed
	started, err := cl.ARM(ctx, request, &accepted)
	if errors.Is(err, &fault.Fault{Code: fault.ResourceGroupNotFound}) && env.Conn.Scope.ResourceGroup == "" && !o.atSubscription {
		if err = createGroupForDeployment(ctx, env.Conn, cl); err == nil {
			started, err = cl.ARM(ctx, request, &accepted)
		}
	}

	if err == nil && !o.noWait {
		done := progress.Waiting(env.UI.Err, "deploying")
		err = exit.StoppedWaiting(ctx, cl.WaitARM(ctx, started), "the deployment continues (see loggia deployment list)")
		done()
	}
	if err != nil {
		printWarnings(env, accepted.Properties.Diagnostics) // one of them may explain the failure
		return err
	}
	return showDeployment(ctx, env, cl, request.Path)
}

// createGroupForDeployment creates the default resource group on first use, as other commands do.
func createGroupForDeployment(ctx context.Context, conn *connection.Settings, cl *client.Client) error {
	me, err := cl.Me(ctx)
	if err != nil {
		return err
	}
	id, err := conn.Scope.GroupID(ctx, cl)
	if err == nil {
		_, err = cl.ARM(ctx, client.ARMRequest{
			Method:     http.MethodPut,
			Path:       id,
			APIVersion: arm.ResourcesAPIVersion,
			Body:       arm.ResourceGroup{Location: cmp.Or(cl.AwayFrom(), me.Region)},
			If:         client.Precondition{OnlyNew: true},
		}, nil)
	}
	if errors.Is(err, gallery.ErrPrecondition) { // another job has created it
		return nil
	}
	return err
}

func whatIf(ctx context.Context, env *cli.Env, cl *client.Client, request client.ARMRequest) error {
	var result struct {
		Properties struct {
			Changes     []deploy.Change
			Diagnostics []template.Warning
		}
	}
	request.Method = http.MethodPost
	request.Path = request.Path + "/whatIf"
	if _, err := cl.ARM(ctx, request, &result); err != nil {
		return err
	}
	printWarnings(env, result.Properties.Diagnostics)
	t := output.Table{Head: []string{"CHANGE", "RESOURCE", "DETAILS"}}
	for _, change := range result.Properties.Changes {
		t.Add(string(change.Type), idInGroup(env.Conn, change.ID), change.Warning)
		for _, d := range change.Delta {
			t.Add("", "  "+d.Path, template.Encode(d.Before)+" -> "+template.Encode(d.After))
		}
	}
	return env.UI.Print(result.Properties.Changes, t)
}

func printWarnings(env *cli.Env, warnings []template.Warning) {
	for _, w := range warnings {
		env.UI.Warnf("%s: %s", w.Target, w.Message)
	}
}

// idInGroup shortens the id of a resource that is in the selected resource group.
func idInGroup(conn *connection.Settings, id string) string {
	prefix := "/resourceGroups/" + cmp.Or(conn.Scope.ResourceGroup, gallery.DefaultGroup) + "/providers/"
	_, rest, _ := strings.Cut(id, prefix)
	return cmp.Or(strings.TrimPrefix(rest, "Microsoft.Compute/"), id)
}

// withFaultDetails adds the further errors of a deployment to its first one.
func withFaultDetails(err error) error {
	f, ok := errors.AsType[*fault.Fault](err)
	if !ok {
		return err
	}
	if f.Code == fault.ResourceGroupNotFound {
		return fmt.Errorf("%w Create it with \"loggia resource-group create\"", err)
	}
	seen := map[string]bool{f.Target + f.Message: true}
	for _, resource := range f.Details {
		for _, detail := range append([]*fault.Fault{resource}, resource.Details...) {
			if key := detail.Target + detail.Message; !seen[key] {
				seen[key], err = true, errors.Join(err, detail)
			}
		}
	}
	return err
}
