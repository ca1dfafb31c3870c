package azure_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/testing/harness/memservice"
)

func TestSharedGalleriesNeedNoAPIVersion(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.do("PUT", w.versions+"1.0.0", fromBase)
	w.do("PUT", sharedGalleryID, toCommunity)
	w.do("POST", sharedGalleryID+"/share", enableCommunity)
	name := template.Get(w.do("GET", sharedGalleryID, "").Body, "properties", "sharingProfile", "communityGalleryInfo", "publicNames").([]any)[0]
	location := "/subscriptions/" + string(memservice.Subscription) + "/providers/Microsoft.Compute/locations/north"
	for id, want := range map[string]string{
		location + "/sharedGalleries":                                            "value:",
		fmt.Sprint(location, "/communityGalleries/", name, "/images/i/versions"): "imageState:Active",
		sharedGalleryID: "api-version query parameter",
	} {
		get := newCall("GET", id, "")
		get.APIVersion = ""
		if got := fmt.Sprint(w.ARM.Do(w.As("", "Reader", ""), get)); !strings.Contains(got, want) {
			t.Errorf("GET %s: got %s, want %s", id, got, want)
		}
	}
}

func TestExpandSharingStatus(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	expanded := func(expand string) string {
		get := newCall("GET", sharedGalleryID, "")
		get.Query = url.Values{"$expand": {expand}}
		return fmt.Sprint(w.ARM.Do(w.Operator, get))
	}
	w.contains(expanded("sharingstatus"), "aggregatedState:Succeeded")
	w.contains(expanded("Other"), "Use SharingProfile/Groups or SharingStatus")
	w.do("POST", sharedGalleryID+"/share", addRecipients("AADTenants", 1))
	w.contains(expanded("SharingProfile/Groups,SharingStatus"), "aggregatedState:Succeeded", "AADTenants")
	if got := expanded("SharingStatus"); strings.Contains(got, "AADTenants") {
		t.Errorf("the recipients were not requested: %s", got)
	}
}

// The .NET SDK sends osType Windows in a PATCH that names no OS.
func TestPatchCannotChangeTheOS(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.refused(fault.PropertyChangeNotAllowed, "PATCH", sharedGalleryID+"/images/i", `{"properties":{"osType":"Windows"}}`)
}

func TestSASURLLastsUpTo60Days(t *testing.T) {
	const day = 24 * time.Hour
	grant := func(life time.Duration) string {
		return fmt.Sprintf(`{"access":"Read","durationInSeconds":%d}`, life/time.Second)
	}
	w := newWorkflow(t, feature.LongSASURLs)
	w.refused(fault.InvalidParameter, "POST", baseSnapshot+"/beginGetAccess", grant(60*day+time.Second))
	w.do("POST", baseSnapshot+"/beginGetAccess", grant(60*day))
	row := w.Machine.View().Snapshot(gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: memservice.Subscription, Group: "default"}, Name: "base"})
	if life := row.Access[0].Expires.Sub(row.Created).Round(time.Hour); life != 60*day {
		t.Errorf("the URL lasts %s", life)
	}

	older := newWorkflow(t, feature.LongSASURLs-1)
	older.do("POST", baseSnapshot+"/beginGetAccess", grant(day))
	_, err := older.ARM.Do(older.Operator, newCall("POST", baseSnapshot+"/beginGetAccess", grant(day+time.Second)))
	older.contains(fmt.Sprint(err), "needs cluster version 14")
}
