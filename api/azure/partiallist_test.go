package azure_test

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"testing"

	"loggia/api/azure/fault"
	"loggia/fsm/command"
	"loggia/testing/harness/memservice"
)

// listAs returns the names in all pages of a list, for a Reader of one scope.
func (w *workflow) listAs(scope, id string) (names []string, _ error) {
	ctx, call := w.As("", "Reader", scope), newCall("GET", id, "")
	for {
		result, err := w.ARM.Do(ctx, call)
		if err != nil {
			return nil, err
		}
		for _, row := range result.Body["value"].([]any) {
			names = append(names, path.Base(row.(map[string]any)["id"].(string)))
		}
		link, more := result.Body["nextLink"].(string)
		if !more {
			return names, nil
		}
		next, err := url.Parse(link)
		w.Must(nil, err)
		call.Query = next.Query()
	}
}

func TestListsShowWhatANarrowerRoleCovers(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	sub, g := memservice.Subscription.Scope(), computeInGroup+"/galleries/g"
	const compute = "/providers/Microsoft.Compute"
	w.do("PUT", sub+"/resourceGroups/other", `{"location":"north"}`)
	w.do("PUT", g+"2", `{"location":"north"}`)
	w.do("PUT", g+"/applications/a", `{"location":"north","properties":{"supportedOSType":"Linux"}}`)
	w.do("PUT", computeInGroup+"/snapshots/s", copyOfBase(""))
	w.do("PUT", computeInGroup+"/disks/d", copyOfBase(""))
	w.do("PUT", w.versions+"1.0.0", fromBase)
	w.do("PUT", w.versions+"1.0.1", fromBase)
	for _, test := range [][3]string{
		{g, sub + compute + "/galleries", "g"},
		{g, computeInGroup + "/galleries", "g"},
		{g, sub + "/resources", "g a i 1.0.0 1.0.1"},
		{g, sub + "/resourceGroups", ""},
		{g, sub + compute + "/snapshots", ""},
		{g, sub + compute + "/disks", ""},
		{groupID, sub + "/resourceGroups", "default"},
		{baseSnapshot, computeInGroup + "/snapshots", "base"},
		{g + "/images/i", sub + compute + "/galleries", ""},
		{g + "/images/i", g + "/images", "i"},
		{g + "/images/i", g + "/applications", ""},
		{w.versions + "1.0.1", g + "/images/i/versions", "1.0.1"},
		{g + "3/images/i", g + "3/images", ""}, // not 404
	} {
		if names, err := w.listAs(test[0], test[1]); err != nil || strings.Join(names, " ") != test[2] {
			t.Errorf("a Reader of %s lists %s: got %q and %v, want %q", test[0], test[1], names, err, test[2])
		}
	}
	if _, err := w.listAs(g, g+"2/images"); !errors.Is(err, &fault.Fault{Code: fault.AuthorizationFailed}) {
		t.Errorf("the list of another gallery: %v", err)
	}
	whole := newCall("GET", groupID+"/resources", "")
	whole.WholeList = true
	if _, err := w.ARM.Do(w.As("", "Reader", g), whole); !errors.Is(err, &fault.Fault{Code: fault.AuthorizationFailed}) {
		t.Errorf("a list that must be whole: %v", err)
	}
}

func TestPartialListsArePaged(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	sub := memservice.Subscription.Scope()
	w.do("PUT", sub+"/resourceGroups/a-hidden", `{"location":"north"}`)
	const copies = 205
	for i := range copies {
		w.do("PUT", fmt.Sprint(sub, "/resourceGroups/a-hidden/providers/Microsoft.Compute/snapshots/hidden", i), copyOfBase(""))
		w.do("PUT", fmt.Sprint(computeInGroup, "/snapshots/s", i), copyOfBase(""))
	}
	for id, want := range map[string]int{sub + "/providers/Microsoft.Compute/snapshots": copies + 1, sub + "/resources": copies + 3} {
		if names, err := w.listAs(groupID, id); err != nil || len(names) != want || strings.Contains(fmt.Sprint(names), "hidden") {
			t.Errorf("%s: got %d names and %v, want %d", id, len(names), err, want)
		}
	}
}

func TestProvidersAtTenantScope(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	provider := w.do("GET", "/providers/microsoft.compute", "").Body
	w.contains(provider, `"namespace":"Microsoft.Compute"`, `"resourceType":"galleries/images/versions"`)
	w.lacks(provider, "/subscriptions/")
	w.contains(w.do("GET", "/providers", "").Body, `"namespace":"Microsoft.Resources"`)
	w.refused(fault.NotFound, "GET", "/providers/Microsoft.Network", "")
}
