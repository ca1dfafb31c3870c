package azure_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"loggia/api/authn"
	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

const (
	subscriptionID  = "/subscriptions/" + string(memservice.Subscription)
	subDeployments  = "/providers/Microsoft.Resources/deployments"
	subDeploymentID = subscriptionID + subDeployments + "/d"
)

// atSubscription builds the request of a deployment at subscription scope.
func (w *workflow) atSubscription(text, values string) string {
	return `{"location":"North",` + w.deployment("Incremental", text, values)[1:]
}

func TestSubscriptionDeploymentCreatesGroups(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		reader, _ := authn.From(w.As("", "Reader", groupID))
		body := w.atSubscription("subscription.json", fmt.Sprintf(`reader: %q`, reader.ID))
		changes := func(want string) {
			t.Helper()
			got := template.Encode(w.do("POST", subDeploymentID+"/whatIf", body).Body)
			if n := strings.Count(got, `"changeType":"`+want); n != 7 || n != strings.Count(got, `"changeType"`) {
				t.Errorf("want 7 times %s in %s", want, got)
			}
		}
		changes("Create")
		w.do("POST", subDeploymentID+"/validate", body)
		w.refused(fault.ResourceGroupNotFound, "GET", subscriptionID+"/resourceGroups/images_a", "")
		w.do("PUT", subDeploymentID, body)
		w.lead()
		w.contains(w.do("GET", subDeploymentID, "").Body, `"provisioningState":"Succeeded"`, `"location":"north"`,
			`"id":"`+subDeploymentID+`"`, `"value":"`+subscriptionID+`/resourceGroups/images_b/providers/Microsoft.Compute/galleries/images_b"`)
		w.contains(w.do("GET", subscriptionID+"/resourceGroups/images_a/providers/Microsoft.Compute/galleries/images_a", ""), `"team":"a"`)
		changes("NoChange")
		w.contains(w.do("GET", subDeploymentID+"/operations", ""), `"resourceType":"Microsoft.Resources/resourceGroups"`)
		w.contains(w.do("POST", subDeploymentID+"/exportTemplate", ""), "subscriptionDeploymentTemplate")

		// A group's deployment of the same name is another one.
		w.refused(fault.DeploymentNotFound, "GET", deploymentID, "")
		w.deploy(w.deployment("Incremental", `{resources: []}`, ""), "Succeeded")
		w.do("DELETE", groupID, "")
		if listed := w.do("GET", subscriptionID+subDeployments, "").Body["value"].([]any); len(listed) != 1 {
			t.Errorf("listed %v, want the subscription's deployment", listed)
		}
		w.do("DELETE", subDeploymentID, "")
		w.refused(fault.DeploymentNotFound, "GET", subDeploymentID, "")
	})
}

const oneGroup = `{resources: [{type: "Microsoft.Resources/resourceGroups", apiVersion: "2022-09-01", name: "made", location: "north"}]}`

func TestInvalidSubscriptionDeployments(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		good := w.atSubscription(oneGroup, "")
		w.refused(fault.LocationRequired, "PUT", subDeploymentID, w.deployment("Incremental", oneGroup, ""))
		w.refused(fault.LocationNotAvailable, "PUT", subDeploymentID, strings.Replace(good, "North", "mars", 1))
		w.refused(fault.InvalidParameter, "PUT", subDeploymentID, strings.Replace(good, "Incremental", "Complete", 1))
		w.contains(w.refused(fault.InvalidTemplate, "PUT", deploymentID, good), "only by a deployment at subscription scope")
		for text, want := range map[string]string{
			`{resources: [` + galleryResource("x", "") + `]}`:                        "must be in a resource group",
			`{resources: [], variables: {v: "[resourceGroup().name]"}}`:              "not available at subscription scope",
			strings.Replace(oneGroup, `location: "north"`, `location: "nowhere"`, 1): "'nowhere' is not available",
		} {
			w.contains(w.refused(fault.InvalidTemplate, "PUT", subDeploymentID, w.atSubscription(text, "")), want)
		}
	})
}

func TestSubscriptionDeploymentRightsAndLocks(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		body := w.atSubscription(oneGroup, "")
		foreign := w.AddTenant("other")
		for _, c := range [][4]string{
			{"", "Owner", groupID, "deployments/write"},
			{"", "Reader", subscriptionID, "deployments/write"},
			{"", "Compute Gallery Artifacts Publisher", subscriptionID, "resourceGroups/write"},
			{"other", "Owner", foreign.Scope(), "SubscriptionNotFound"},
		} {
			_, err := w.ARM.Do(w.As(c[0], c[1], c[2]), newCall("PUT", subDeploymentID, body))
			w.contains(err, c[3])
		}
		groupOwner := w.As("", "Owner", groupID)
		lock := subscriptionID + "/providers/Microsoft.Authorization/locks/l"
		w.Must(w.ARM.Do(w.As("", "Contributor", subscriptionID), newCall("PUT", subDeploymentID, body)))
		w.do("PUT", lock, `{"properties":{"level":"ReadOnly"}}`)
		w.lead()
		w.contains(w.do("GET", subDeploymentID, ""), `"provisioningState":"Failed"`, "ScopeLocked")
		w.refused(fault.ScopeLocked, "PUT", subDeploymentID, body)
		w.refused(fault.ScopeLocked, "DELETE", subDeploymentID, "")
		for _, id := range []string{subDeploymentID, subDeploymentID + "/operations", subscriptionID + subDeployments} {
			_, err := w.ARM.Do(groupOwner, newCall("GET", id, ""))
			w.contains(err, "AuthorizationFailed")
		}
	})
}

func TestDeploymentsAreDeletedWithTheirSubscription(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		sub := w.AddTenant("other")
		w.do("PUT", sub.Scope()+subDeployments+"/ended", w.atSubscription(`{resources: []}`, ""))
		w.lead()
		w.do("PUT", sub.Scope()+subDeployments+"/running", w.atSubscription(oneGroup, ""))
		w.Apply(&command.SubscriptionDelete{ID: sub})
		if v := w.Machine.View(); len(v.Deployments(sub))+len(v.RunningDeployments()) > 0 {
			t.Error("deployments outlived their subscription")
		}
		w.contains(w.Machine.View().RecentEvents(), "DeploymentCanceled")
	})
}

func TestSubscriptionDeploymentsNeedVersion11(t *testing.T) {
	ref := gallery.DeploymentRef{Group: gallery.GroupRef{Subscription: memservice.Subscription}, Name: "d"}
	for _, c := range []command.Command{&command.DeploymentStart{Ref: ref}, &command.DeploymentReport{Ref: ref},
		&command.DeploymentCancel{Ref: ref}, &command.DeploymentDelete{Ref: ref}} {
		if got := command.Needs(command.Header{}, c); got != 11 {
			t.Errorf("%s needs cluster version %d, want 11", c.Kind(), got)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		w := newWorkflow(t, 10)
		_, err := w.ARM.Do(w.Operator, newCall("PUT", subDeploymentID, w.atSubscription(oneGroup, "")))
		w.contains(fmt.Sprint(err), "cluster version 11")
		w.deploy(w.deployment("Incremental", `{resources: []}`, ""), "Succeeded")
	})
}
