package azure_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

const protectedGallery = computeInGroup + "/galleries/g"

func softDeletePolicy(on bool) string {
	return fmt.Sprintf(`{"properties":{"softDeletePolicy":{"isSoftDeleteEnabled":%v}}}`, on)
}

// softDelete turns soft delete on, and creates and deletes g/i/1.0.0.
func (w *workflow) softDelete() {
	w.do("PATCH", protectedGallery, softDeletePolicy(true))
	w.do("PUT", w.versions+"1.0.0", strings.Replace(fromBase, "{", `{"tags":{"kept":"yes"},`, 1))
	w.do("DELETE", w.versions+"1.0.0", "")
}

func (w *workflow) withoutPurgeRight() context.Context {
	sub := memservice.Subscription.Scope()
	w.do("PUT", sub+"/providers/Microsoft.Authorization/roleDefinitions/cccccccc-0000-4000-8000-000000000001",
		`{"properties":{"roleName":"nopurge","assignableScopes":["`+sub+`"],"permissions":[{"actions":["*"],
		"notActions":["Microsoft.Compute/galleries/images/versions/purge/action"]}]}}`)
	return w.As("", "nopurge", sub)
}

func (w *workflow) purged() (names []string) {
	for _, e := range w.Machine.View().RecentEvents() {
		if strings.HasSuffix(e.Operation, "/purge/action") {
			names = append(names, strings.TrimPrefix(e.Resource, w.versions))
		}
	}
	return names
}

func TestPurgingNeedsThePurgeRight(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.softDelete()
	w.do("PUT", w.versions+"2.0.0", fromBase)
	pete := w.withoutPurgeRight()
	call := func(who context.Context, method, id, body, bypass string) error {
		c := newCall(method, id, body)
		c.APIVersion = "2026-03-03"
		if bypass != "" {
			c.Query = url.Values{"bypassSoftDelete": {bypass}}
		}
		_, err := w.ARM.Do(who, c)
		return err
	}
	forbidden := func(err error) {
		t.Helper()
		if !errors.Is(err, &fault.Fault{Code: fault.AuthorizationFailed}) && !errors.Is(err, gallery.ErrForbidden) ||
			!strings.Contains(err.Error(), "/purge/action") {
			t.Errorf("got %v, want a refusal that names the purge right", err)
		}
	}
	forbidden(call(pete, "PATCH", protectedGallery, softDeletePolicy(false), ""))
	forbidden(call(pete, "PUT", protectedGallery, `{"location":"north","properties":{}}`, ""))
	forbidden(call(pete, "DELETE", w.versions+"2.0.0", "", "true"))
	setDays := func(days int) error {
		_, err := w.Galleries.UpdateGallery(pete, gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: "g"}, resource.Write{},
			func(g *gallery.Gallery) error {
				g.SoftDelete.Days = days
				return nil
			})
		return err
	}
	forbidden(setDays(1))
	w.Must(nil, setDays(30))
	if err := call(w.Operator, "DELETE", w.versions+"2.0.0", "", "yes"); !errors.Is(err, &fault.Fault{Code: fault.InvalidParameter}) {
		t.Errorf("bypassSoftDelete=yes: %v", err)
	}
	w.Must(nil, call(w.Operator, "DELETE", w.versions+"2.0.0", "", "True"))
	if n := len(w.Machine.View().AllDeletedVersions()); n != 1 {
		t.Errorf("%d versions are soft-deleted, want only 1.0.0", n)
	}

	w.do("PATCH", protectedGallery, softDeletePolicy(false))
	forbidden(call(pete, "DELETE", protectedGallery+"/images/i", "", ""))
	forbidden(call(pete, "DELETE", groupID, "", ""))
	w.do("DELETE", protectedGallery+"/images/i", "")
	if got := w.purged(); !slices.Equal(got, []string{"2.0.0", "1.0.0"}) {
		t.Errorf("logged the purges of %q", got)
	}
}

func TestWhatIfShowsPurges(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.softDelete()
		body := `{"properties":{"mode":"Complete","template":{"resources":[{"type":"Microsoft.Compute/galleries",
			"apiVersion":"2024-03-03","name":"g","location":"north","properties":{}}]}}}`
		w.contains(w.do("POST", deploymentID+"/whatIf", body).Body, "Soft delete is turned off", w.versions+"1.0.0", "is purged with its definition")
		result, err := w.ARM.Do(w.withoutPurgeRight(), newCall("POST", deploymentID+"/whatIf", body))
		if got := fmt.Sprint(result.Body, err); !strings.Contains(got, "/purge/action") {
			t.Errorf("without the purge right: %s", got)
		}
		w.deploy(body, "Succeeded")
		if got := w.purged(); !slices.Equal(got, []string{"1.0.0"}) {
			t.Errorf("logged the purges of %q", got)
		}
	})
}

func TestUndelete(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.softDelete()
	const undelete = `{"location":"north","tags":{}}`
	w.refused(fault.InvalidParameter, "PUT", w.versions+"2.0.0", undelete)
	if _, err := w.ARM.Do(w.Operator, newCall("PUT", w.versions+"1.0.0", fromBase)); err == nil {
		t.Error("a PUT with a source took the name of a soft-deleted version")
	}
	w.contains(w.do("PUT", w.versions+"1.0.0", undelete).Body, `"kept":"yes"`)
	w.do("GET", w.versions+"1.0.0", "")
}

func TestUpdateAfterTheHomeRegionWasDrained(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.do("PUT", w.versions+"1.0.0", fromBase)
	w.refused(fault.InvalidParameter, "PATCH", w.versions+"1.0.0", `{"properties":{"publishingProfile":{"targetRegions":[{"name":"south"}]}}}`)
	w.Apply(&command.RegionDrain{Region: "north", To: "south"})
	w.replicateBase("south", 1)
	w.Apply(&command.RegionDrain{Region: "north", To: "south"})
	w.contains(w.do("PATCH", w.versions+"1.0.0", `{"tags":{"a":"b"}}`).Body, `"targetRegions":[{"name":"south"`)
}

func TestLostRegionNamesEveryKind(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.softDelete()
	w.do("PUT", w.versions+"2.0.0", fromBase)
	w.do("PUT", computeInGroup+"/disks/d", `{"location":"north","properties":{"creationData":{"createOption":"Upload","uploadSizeBytes":1049088}}}`)
	for _, s := range w.Machine.View().Stores("north") {
		w.Apply(&command.StoreSetState{ID: s.ID, State: gallery.StoreUnavailable})
	}
	removed, err := w.Services.Cluster.RemoveRegion(w.Operator, "north", true)
	w.Must(nil, err)
	var got []string
	for _, r := range removed.Resources {
		got = append(got, r.Kind+" "+r.State)
	}
	slices.Sort(got)
	if want := []string{"disk NoSource", "snapshot NoSource", "soft-deleted version NoSource", "version NoSource"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
