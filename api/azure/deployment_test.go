package azure_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/authn"
	"loggia/api/azure"
	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/controller/leader"
)

const deploymentID = groupID + "/providers/Microsoft.Resources/deployments/d"

// deploymentTest runs a test in virtual time.
func deploymentTest(t *testing.T, test func(w *workflow)) {
	synctest.Test(t, func(t *testing.T) { test(newWorkflow(t, command.CurrentVersion)) })
}

// lead runs a leader's deployer for a minute, calls the functions a minute apart, and stops it.
func (w *workflow) lead(meanwhile ...func()) {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Duration(len(meanwhile)+1)*time.Minute)
	defer cancel()
	for i, f := range meanwhile {
		time.AfterFunc(time.Duration(i+1)*time.Minute, f)
	}
	w.Must(nil, leader.Deployer{State: w.Machine, Templates: w.ARM, Log: slog.Default()}.Run(ctx))
}

// deployment builds a request from a template, or the name of its file, and parameter values in the template dialect.
func (w *workflow) deployment(mode, text, values string) string {
	w.t.Helper()
	if strings.HasSuffix(text, ".json") {
		data, err := os.ReadFile("testdata/templates/" + text)
		w.Must(nil, err)
		text = string(data)
	}
	body, err := template.Parse(fmt.Appendf(nil, `{properties: {mode: %q, template: %s, parameters: {%s}}}`, mode, text, values))
	w.Must(nil, err)
	parameters := template.Get(body, "properties", "parameters").(template.Object)
	for name, value := range parameters {
		parameters[name] = template.Object{"value": value}
	}
	return template.Encode(body)
}

func (w *workflow) deploymentIs(state string) any {
	w.t.Helper()
	properties := w.do("GET", deploymentID, "").Body["properties"]
	if got := template.Get(properties, "provisioningState"); got != state {
		w.t.Fatalf("the deployment is %s, want %s: %v", got, state, template.Get(properties, "error"))
	}
	return properties
}

func (w *workflow) deploy(body, state string) any {
	w.t.Helper()
	w.do("PUT", deploymentID, body)
	w.lead()
	return w.deploymentIs(state)
}

// whatIf checks the number of changes of each type.
func (w *workflow) whatIf(body, want string) any {
	w.t.Helper()
	before, counts := w.Machine.View().Index(), map[string]int{}
	changes := template.Get(w.do("POST", deploymentID+"/whatIf", body).Body, "properties", "changes").([]any)
	var deltas []any
	for _, change := range changes {
		counts[template.GetText(change, "changeType")]++
		deltas = append(deltas, template.Get(change, "delta"))
	}
	if fmt.Sprint(counts) != "map["+want+"]" || w.Machine.View().Index() != before {
		w.t.Errorf("what-if: got %v, want %s and no write; deltas %v", counts, want, deltas)
	}
	return changes
}

func (w *workflow) deployTwice(body string, resources int) any {
	w.t.Helper()
	w.whatIf(body, fmt.Sprint("Create:", resources))
	w.deploy(body, "Succeeded")
	w.whatIf(body, fmt.Sprint("NoChange:", resources))
	before := w.Machine.View().Index()
	properties := w.deploy(body, "Succeeded")
	if entries := w.Machine.View().Index() - before; entries != 2 {
		w.t.Errorf("the second run wrote %d entries, want only its start and its end", entries)
	}
	return properties
}

func galleryResource(name, more string) string {
	return fmt.Sprintf(`{type: "Microsoft.Compute/galleries", apiVersion: "2023-07-03", name: %q, location: "north", %s},`, name, more)
}

func TestDeployHandwrittenTemplate(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.contains(w.deployTwice(w.deployment("Incremental", "handwritten.json", ""), 5), `"value":"[not an expression]"`)
		w.contains(w.do("GET", groupID+"/deployments/d/operations/0000000000000005", ""), `"manual/debian/1.0.0"`)
		w.do("DELETE", deploymentID, "")
		w.refused(fault.DeploymentNotFound, "GET", deploymentID, "")
		w.do("GET", computeInGroup+"/galleries/manual/images/debian/versions/1.0.0", "")
	})
}

func TestDeployCompiledBicep(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.whatIf(w.deployment("Incremental", "main.json", `name: "b", images: []`), "Create:2")
		reader, _ := authn.From(w.As("", "Contributor", ""))
		values := fmt.Sprintf(`name: "b", images: [{name: "one"}, {name: "two", os: "Windows"}], reader: %q, lock: {level: "ReadOnly"}`, reader.ID)
		w.contains(w.deployTwice(w.deployment("Incremental", "main.json", values), 8), `["Linux Succeeded","Windows Succeeded"]`)
		changed := w.deployment("Incremental", "main.json", values+`, tags: {a: "1"}`)
		w.contains(w.whatIf(changed, "Modify:1 NoChange:7"), `"path":"tags.a"`)
		w.contains(w.deploy(changed, "Failed"), "ScopeLocked", `"target":"resources.gallery"`)
	})
}

func TestCompleteModeDeletesOnlyAfterSuccess(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.do("PUT", w.versions+"1.0.0", fromBase)
		application := `{resources: [{type: "Microsoft.Compute/galleries/applications", apiVersion: "2023-07-03",
			name: "%s/a", location: "north", properties: {supportedOSType: "Linux"}}]}`
		w.contains(w.deploy(w.deployment("Complete", fmt.Sprintf(application, "missing"), ""), "Failed"), "ParentResourceNotFound")
		body := w.deployment("Complete", fmt.Sprintf(application, "G"), "")
		w.whatIf(body, "Create:1 Delete:3")
		w.deploy(body, "Succeeded")
		if left := w.do("GET", groupID+"/resources", "").Body["value"].([]any); len(left) != 2 {
			w.t.Errorf("want the application and its gallery, got %v", left)
		}
	})
}

func TestDeploymentResumesAndCancels(t *testing.T) {
	for _, outcome := range []string{"Succeeded", "Canceled"} {
		deploymentTest(t, func(w *workflow) {
			body := w.deployment("Incremental", `{parameters: {id: {type: "string", defaultValue: "[newGuid()]"}}, resources: [`+
				galleryResource("[uniqueString(parameters('id'))]", "")+galleryResource("last", `dependsOn: ["1.0.0"]`)+
				`{type: "Microsoft.Compute/galleries/images/versions", apiVersion: "2023-07-03", name: "g/i/1.0.0", location: "north",
				properties: {publishingProfile: {targetRegions: [{name: "north"}, {name: "south"}]},
				storageProfile: {source: {id: "`+baseSnapshot+`"}}}}]}`, "")
			w.deploy(body, "Running")
			w.refused(fault.Conflict, "PUT", deploymentID, body)
			w.refused(fault.Conflict, "DELETE", deploymentID, "")
			want := 3
			steps := []func(){func() { w.replicateBase("south", 1) }}
			if outcome == "Canceled" {
				want, steps = 2, append([]func(){func() { w.do("POST", deploymentID+"/cancel", "") }}, steps...)
			}
			w.lead(steps...)
			w.deploymentIs(outcome)
			w.refused(fault.Conflict, "POST", deploymentID+"/cancel", "")
			if got := len(w.do("GET", computeInGroup+"/galleries", "").Body["value"].([]any)); got != want {
				w.t.Errorf("%s: %d galleries, want %d", outcome, got, want)
			}
		})
	}
}

func TestDeploymentHasOnlyTheCallersRights(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		contributor, foreign := w.As("", "Contributor", groupID), w.AddTenant("other")
		who, _ := authn.From(contributor)
		w.do("PUT", groupID+"2", `{"location":"north"}`)
		nested := `{resources: [{type: "Microsoft.Resources/deployments", apiVersion: "2022-09-01", name: "n", %s,
			properties: {template: {resources: [` + galleryResource("x", "") + `]}}}]}`
		for _, c := range [][3]string{
			{"main.json", fmt.Sprintf(`name: "b", images: [], reader: %q`, who.ID), "roleAssignments/write"},
			{fmt.Sprintf(nested, `resourceGroup: "default2"`), "", "galleries/write"},
			{fmt.Sprintf(nested, `resourceGroup: "default", subscriptionId: "`+foreign+`"`), "", "SubscriptionNotFound"},
			{`{resources: [], outputs: {o: {type: "object", value: "[reference('` + groupID + `2', '2021-04-01')]"}}}`, "", "resourceGroups/read"},
		} {
			_, err := w.ARM.Do(contributor, newCall("PUT", deploymentID, w.deployment("Incremental", c[0], c[1])))
			w.contains(err, c[2])
		}
		body := w.deployment("Incremental", fmt.Sprintf(nested, `resourceGroup: "default"`), "")
		w.Must(w.ARM.Do(contributor, newCall("PUT", deploymentID, body)))
		w.lead()
		w.contains(w.do("GET", computeInGroup+"/galleries/x", ""), `"createdBy":"`+string(who.ID))

		w.Must(w.ARM.Do(contributor, newCall("PUT", deploymentID, body)))
		assignment := w.Machine.View().AssignmentsOf(who.ID)[0]
		w.do("DELETE", groupID+"/providers/Microsoft.Authorization/roleAssignments/"+string(assignment.ID), "")
		w.Must(w.Roles.Assign(w.Operator, gallery.RoleAssignment{Principal: who.ID, Role: "Reader", Scope: groupID}))
		var events []gallery.Event
		w.ARM = azure.NewRegistry(azure.Options{Services: w.ForARM(), Access: w.Rights.Access, Log: slog.Default(), Clock: steady.System{},
			Record: func(e gallery.Event) { events = append(events, e) }})
		w.lead()
		w.contains(w.deploymentIs("Failed"), "AuthorizationFailed")
		if len(events) != 1 || events[0].Category != gallery.CategorySecurity || events[0].Caller != who.Actor() ||
			events[0].Code != "AuthorizationFailed" {
			w.t.Errorf("logged %+v, want the denied write", events)
		}
	})
}

func TestSecureParametersStayHidden(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		request := func(more string) string {
			return w.deployment("Incremental", `{parameters: {key: {type: "secureString", defaultValue: "hunter2-default"},
				bag: {type: "secureObject"}}, resources: [`+galleryResource("s", more)+`],
				outputs: {a: {type: "secureString", value: "[parameters('key')]"}, b: {type: "object", value: "[reference('s')]"},
				c: {type: "string", value: "[toUpper(parameters('bag').k)]"}}}`, `key: "hunter2-given", bag: {k: "hunter2-inner"}`)
		}
		body := request(`properties: {description: "[concat('key=', parameters('key'))]"}`)
		shown := []any{w.whatIf(body, "Create:1"), w.do("POST", deploymentID+"/validate", body), w.deploy(body, "Succeeded"),
			w.do("GET", deploymentID+"/operations", ""), w.do("POST", deploymentID+"/exportTemplate", "")}
		for _, bad := range []string{`location: "[parameters('key')]"`, `name: "[parameters('key')]"`, `tags: "[parameters('bag')[parameters('key')]]"`} {
			shown = append(shown, w.refused(fault.InvalidTemplate, "PUT", deploymentID, request(bad)))
		}
		for _, value := range append(shown, w.Machine.View().RecentEvents()) {
			if got := template.Encode(value); strings.Contains(strings.ToLower(got), "hunter2") {
				w.t.Errorf("a secret is in %s", got)
			}
		}
		w.contains(w.do("GET", computeInGroup+"/galleries/s", ""), "key=hunter2-given")
		if row := w.Machine.View().Deployments(w.Machine.View().Cluster().Subscription)[0]; row.Input != nil {
			w.t.Error("the input outlived the run")
		}
	})
}

func TestInvalidTemplatesWriteNothing(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		before := w.Machine.View().Index()
		for _, c := range [][2]string{
			{galleryResource("b", `properties: {description: []}`), `"target":"resources[1].properties.description"`},
			{galleryResource("b", `type: "Microsoft.Web/sites"`), "'Microsoft.Web/sites' is not supported"},
			{galleryResource("b", `dependsOn: ["c"]`) + galleryResource("c", `tags: "[reference('b')]"`), "Circular dependency"},
		} {
			body := w.deployment("Incremental", "{resources: ["+galleryResource("a", "")+c[0]+"]}", "")
			w.contains(w.refused(fault.InvalidTemplate, "PUT", deploymentID, body), c[1])
		}
		if w.Machine.View().Index() != before {
			w.t.Error("something was written")
		}
	})
}

func TestTemplatesLargerThanALogEntry(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		request := func(size int) (body, text string) {
			noise := make([]byte, size)
			_, _ = rand.Read(noise)
			text = fmt.Sprintf("%x", noise)
			return w.deployment("Incremental", `{resources: [], outputs: {o: {type: "string", value: "`+text+`"}}}`, ""), text
		}
		body, text := request(3 * command.MaxSize)
		w.contains(w.deploy(body, "Succeeded"), text)
		w.contains(w.do("POST", deploymentID+"/exportTemplate", ""), text)
		body, _ = request(300 << 10)
		w.contains(w.refused(fault.InvalidParameter, "PUT", deploymentID, body), "256 KiB")
		body, _ = request(template.MaxSize / 2)
		w.refused(fault.RequestTooLarge, "PUT", deploymentID, body)
		w.do("DELETE", groupID, "")
		if v := w.Machine.View(); len(v.StagedDocuments())+len(v.Deployments(v.Cluster().Subscription)) > 0 {
			w.t.Error("rows outlived their resource group")
		}
	})
}

func TestOuterScopeWaitsForTheParentsResources(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		request := func(more string) string {
			return w.deployment("Incremental", `{resources: [{type: "Microsoft.Resources/deployments", apiVersion: "2022-09-01", name: "n",
				properties: {template: {resources: [`+galleryResource("inner", `properties: {description: "[reference('a').description]"}`)+`],
				outputs: {o: {type: "object", value: "[reference('b')]"}}}}},`+galleryResource("b", `dependsOn: ["a"]`)+
				galleryResource("a", `properties: {description: "outer"}, `+more)+`]}`, "")
		}
		w.contains(w.refused(fault.InvalidTemplate, "PUT", deploymentID, request(`dependsOn: ["n"]`)), "Circular dependency")
		w.deployTwice(request(""), 3)
		w.contains(w.do("GET", computeInGroup+"/galleries/inner", ""), `"description":"outer"`)
	})
}

func TestDeploymentHidesSignedURLsFromReaders(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		body := w.deployment("Incremental", `{parameters: {uri: {type: "string"}}, resources: [],
			outputs: {o: {type: "array", value: ["[parameters('uri')]"]}}}`, `uri: "https://files.example/a.vhd?sig=hidden"`)
		w.contains(w.deploy(body, "Succeeded"), "?sig=hidden")
		reader := w.As("", "Reader", groupID)
		for _, id := range []string{deploymentID, strings.TrimSuffix(deploymentID, "/d")} {
			result, err := w.ARM.Do(reader, newCall("GET", id, ""))
			if got := fmt.Sprint(result.Body); err != nil || strings.Contains(got, "hidden") || strings.Count(got, "a.vhd") != 2 {
				w.t.Errorf("%s: got %s, %v", id, got, err)
			}
		}
	})
}

func TestActivityLogHasTheDeploymentsOutcome(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		good := w.deployment("Incremental", `{resources: []}`, "")
		w.deploy(good, "Succeeded")
		w.deploy(w.deployment("Incremental", `{resources: [{type: "Microsoft.Compute/galleries/applications",
			apiVersion: "2023-07-03", name: "missing/a", location: "north", properties: {supportedOSType: "Linux"}}]}`, ""), "Failed")
		w.do("PUT", deploymentID, good)
		w.do("POST", deploymentID+"/cancel", "")
		w.do("PUT", deploymentID, good)
		w.do("DELETE", groupID, "")
		var got []string
		for _, e := range w.Machine.View().RecentEvents() {
			if e.Operation == "Microsoft.Resources/deployments/write" {
				got = append(got, strings.TrimSpace(e.Status+" "+e.Code))
			}
		}
		const want = "Accepted, Succeeded, Accepted, Failed DeploymentFailed, " +
			"Accepted, Failed DeploymentCanceled, Accepted, Failed DeploymentCanceled"
		if strings.Join(got, ", ") != want {
			w.t.Errorf("got %q, want %s", got, want)
		}
	})
}
