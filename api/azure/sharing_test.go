package azure_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/google/uuid"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/testing/harness/memservice"
)

const (
	sharedGalleryID = groupID + "/providers/Microsoft.Compute/galleries/g"
	resetSharing    = `{"operationType":"Reset"}`
	enableCommunity = `{"operationType":"enablecommunity"}`
	toGroups        = `{"location":"north","properties":{"sharingProfile":{"permissions":"Groups"}}}`
	toCommunity     = `{"location":"north","properties":{"sharingProfile":{"permissions":"Community","communityGalleryInfo":
		{"publisherUri":"https://example.org","publisherContact":"a@example.org","eula":"terms","publicNamePrefix":"contoso"}}}}`
)

func addRecipients(groupType string, count int) string {
	ids := make([]string, count)
	for i := range ids {
		ids[i] = `"` + strings.ToUpper(uuid.NewString()) + `"`
	}
	return fmt.Sprintf(`{"operationType":"Add","groups":[{"type":%q,"ids":[%s]}]}`, groupType, strings.Join(ids, ","))
}

type sharingFixture struct {
	*memservice.Cluster
	t     *testing.T
	image gallery.Image
}

func newSharingFixture(t *testing.T, clusterVersion uint32) sharingFixture {
	c := memservice.NewAt(t, clusterVersion)
	return sharingFixture{c, t, c.AddImage()}
}

func (f sharingFixture) row() *gallery.Gallery {
	return f.Machine.View().Gallery(f.image.Ref.GalleryRef)
}

// write sends a request for the gallery (POST: its share action) and checks that a refusal leaves it unchanged.
func (f sharingFixture) write(ctx context.Context, method, body string, want fault.Code) {
	f.t.Helper()
	id, before := sharedGalleryID, f.row()
	if method == "POST" {
		id += "/share"
	}
	_, err := f.ARM.Do(ctx, newCall(method, id, body))
	if want == "" && err != nil || want != "" && (!errors.Is(err, &fault.Fault{Code: want}) || f.row() != before) {
		f.t.Errorf("%s %.100s: got %v, want %q", method, body, err, want)
	}
}

func TestSharingTransitions(t *testing.T) {
	f := newSharingFixture(t, 10)
	owner, contributor, admin := f.As("", "Owner", ""), f.As("", "Contributor", ""), f.As("", "Compute Gallery Sharing Admin", "")

	f.write(contributor, "PUT", toGroups, fault.AuthorizationFailed)
	f.write(admin, "PUT", strings.Replace(toGroups, "{", `{"tags":{"a":"b"},`, 1), fault.AuthorizationFailed)
	f.write(admin, "POST", enableCommunity, fault.OperationNotAllowed)
	f.write(admin, "PUT", toGroups, "")
	for groupType, limit := range map[string]int{"Subscriptions": 30, "AADTenants": 5} {
		body := addRecipients(groupType, limit)
		f.write(admin, "POST", body, "")
		f.write(admin, "POST", body, "")
		f.write(admin, "POST", addRecipients(groupType, 1), fault.InvalidParameter)
	}
	for _, body := range []string{"{}", addRecipients("Users", 1), addRecipients("AADTenants", 0), addRecipients("AADTenants", 2000)} {
		f.write(admin, "POST", body, fault.InvalidParameter)
	}
	f.write(contributor, "PUT", toGroups, "")
	f.write(contributor, "PUT", `{"location":"north"}`, "")
	for expand, want := range map[string]bool{"": false, "sharingProfile/Groups": true} {
		get := newCall("GET", sharedGalleryID, "")
		get.Query = url.Values{"$expand": {expand}}
		if got, err := f.ARM.Do(owner, get); err != nil || strings.Contains(fmt.Sprint(got.Body), "AADTenants") != want {
			t.Errorf("$expand=%s: %v, %v", expand, got.Body, err)
		}
	}
	f.write(owner, "PUT", toCommunity, fault.PropertyChangeNotAllowed)
	f.write(admin, "POST", resetSharing, "")

	for good, bad := range map[string]string{"contoso": "abc", "a@example.org": "a", "https://example.org": "javascript:x", "terms": ""} {
		f.write(owner, "PUT", strings.Replace(toCommunity, good, bad, 1), fault.InvalidParameter)
	}
	f.write(admin, "PATCH", toCommunity, "")
	name := f.row().Sharing.PublicName
	f.write(admin, "POST", addRecipients("AADTenants", 1), fault.OperationNotAllowed)
	f.write(admin, "POST", enableCommunity, "")
	f.write(contributor, "PUT", toCommunity, "")
	f.write(contributor, "PUT", strings.Replace(toCommunity, "terms", "other", 1), fault.AuthorizationFailed)
	f.write(owner, "PUT", strings.Replace(toCommunity, "contoso", "fabrikam", 1), fault.PropertyChangeNotAllowed)
	if s := f.row().Sharing; !s.Public || s.PublicName != name || !gallery.ValidID(strings.TrimPrefix(name, "contoso-")) {
		t.Errorf("sharing: %+v, first named %s", s, name)
	}

	f.Must(nil, f.Galleries.DeleteImage(owner, f.image.Ref, resource.Write{}))
	f.write(owner, "DELETE", "", fault.OperationNotAllowed)
	if _, err := f.ARM.Do(owner, newCall("DELETE", groupID, "")); !errors.Is(err, &fault.Fault{Code: fault.OperationNotAllowed}) {
		t.Errorf("deleting the group: %v", err)
	}
	f.write(admin, "POST", resetSharing, "")
	f.write(owner, "DELETE", "", "")
	f.write(admin, "PUT", toGroups, fault.AuthorizationFailed)
}

func TestSharingExcludesEncryption(t *testing.T) {
	f := newSharingFixture(t, 10)
	set := gallery.EncryptionSetRef{GroupRef: f.row().Group(), Name: "set"}
	f.Must(f.Encryption.UpdateEncryptionSet(f.Operator, set, resource.Write{}, func(s *gallery.EncryptionSet) error {
		s.Location, s.KeyURL = "north", "https://vault.example/keys/k"
		return nil
	}))
	publish := newCall("PUT", f.image.Scope()+"/versions/1.0.0", `{"location":"north","properties":{
		"storageProfile":{"osDiskImage":{"source":{"uri":"https://store.example/disk"}}},
		"publishingProfile":{"targetRegions":[{"name":"north","encryption":{"osDiskImage":{"diskEncryptionSetId":"`+set.Scope()+`"}}}]}}}`)
	for _, profile := range []string{toGroups, toCommunity} {
		f.write(f.Operator, "PUT", profile, "")
		if _, err := f.ARM.Do(f.Operator, publish); !errors.Is(err, &fault.Fault{Code: fault.OperationNotAllowed}) {
			t.Errorf("encrypted version in a shared gallery: %v", err)
		}
		f.write(f.Operator, "POST", resetSharing, "")
	}
	f.Must(f.ARM.Do(f.Operator, publish))
	f.write(f.Operator, "PUT", toGroups, fault.OperationNotAllowed)
	f.write(f.Operator, "PUT", toCommunity, fault.OperationNotAllowed)
	f.write(f.Operator, "POST", addRecipients("AADTenants", 1), fault.OperationNotAllowed)
}

func TestSharingProfileOfEarlierRelease(t *testing.T) {
	for _, version := range []uint32{9, 10} {
		f := newSharingFixture(t, version)
		f.Must(f.Galleries.UpdateGallery(f.Operator, f.row().Ref, resource.Write{}, func(g *gallery.Gallery) error {
			g.Wire = []byte(toCommunity)
			return nil
		}))
		f.write(f.As("", "Contributor", ""), "PUT", toCommunity, "")
		if _, shared := f.row().SharedName(); shared {
			t.Error("the stored profile exposes the gallery")
		}
		if version == 10 {
			f.write(f.Operator, "POST", enableCommunity, "")
		}
	}
}

func TestCommunityQueryPages(t *testing.T) {
	f := newSharingFixture(t, 10)
	for i := range 5 {
		id := fmt.Sprint(sharedGalleryID, i)
		f.Must(f.ARM.Do(f.Operator, newCall("PUT", id, strings.Replace(toCommunity, "north", []string{"north", "south"}[i%2], 1))))
		f.Must(f.ARM.Do(f.Operator, newCall("POST", id+"/share", enableCommunity)))
	}
	seen, token := map[any]bool{}, []byte("null")
	for range 3 {
		page, err := f.ARM.Do(f.Operator, newCall("POST", "/providers/Microsoft.ResourceGraph/resources", fmt.Sprintf(
			`{"query":"communitygalleryresources | where type == 'microsoft.compute/locations/communitygalleries'",
			"options":{"$top":2,"$skipToken":%s}}`, token)))
		f.Must(nil, err)
		for _, row := range page.Body["data"].([]any) {
			seen[row.(map[string]any)["name"]] = true
		}
		token, _ = json.Marshal(page.Body["$skipToken"])
	}
	if len(seen) != 5 || string(token) != "null" {
		t.Errorf("3 pages list %v and end with the token %s", seen, token)
	}
}

func TestModerationWorksWhileDownloadsAreHeld(t *testing.T) {
	f := newSharingFixture(t, feature.DownloadHold)
	own, disk := gallery.VersionRef{ImageRef: f.image.Ref, Version: gallery.Version{Major: 1}}, f.UploadDisk("north")
	f.Must(f.Galleries.UpdateVersion(f.Operator, own, resource.Write{}, func(v *gallery.ImageVersion) error {
		v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}
		return nil
	}))
	f.write(f.Operator, "PUT", toCommunity, "")
	f.write(f.Operator, "POST", enableCommunity, "")
	f.Apply(&command.DownloadHold{Held: true})
	name, _ := f.row().SharedName()
	ref, latest := gallery.SharedRef{Gallery: name, Image: "i", Version: "1.0.0"}, gallery.SharedRef{Gallery: name, Image: "i"}

	_, download := f.Galleries.Find(resource.WithSharedRoute(f.Operator), f.Machine.View(), name.String(), "i", "1.0.0", "north")
	_, source := f.Sharing.SharedVersionByID(f.Operator, ref.ID(), "north")
	_, alias := f.Sharing.SharedVersion(f.Operator, latest, resource.SharedQuery{})
	for what, err := range map[string]error{"download": download, "source": source, "latest": alias} {
		if !errors.Is(err, gallery.ErrUnavailable) {
			t.Errorf("%s is not held: %v", what, err)
		}
	}
	f.Must(f.Sharing.SharedVersion(f.Operator, latest, resource.SharedQuery{Listing: true}))
	f.Must(f.Sharing.SharedVersion(f.Operator, ref, resource.SharedQuery{}))
	f.Must(f.Galleries.SharedSignatures(f.Operator, ref))
	reason := gallery.Violation{Category: "Other", Details: "unsafe"}
	f.Must(nil, f.Sharing.DecideReports(f.Operator, ref.ID(), &reason))
	f.Must(nil, f.Sharing.DecideReports(f.Operator, ref.ID(), nil))
	f.Must(nil, f.Sharing.ReportVersion(f.Operator, ref, reason))
}

// Routes that are not open to consumers, such as status and events, also resolve names with Find.
func TestSharingNamesNeedASharedRoute(t *testing.T) {
	f := newSharingFixture(t, 10)
	ref, disk := gallery.VersionRef{ImageRef: f.image.Ref, Version: gallery.Version{Major: 1}}, f.UploadDisk("north")
	f.Must(f.Galleries.UpdateVersion(f.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
		v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}
		return nil
	}))
	f.write(f.Operator, "PUT", toCommunity, "")
	f.write(f.Operator, "POST", enableCommunity, "")
	name, _ := f.row().SharedName()
	f.Must(f.Galleries.Find(resource.WithSharedRoute(f.Operator), f.Machine.View(), name.String(), "i", "latest", "north"))
	if _, err := f.Galleries.Find(f.Operator, f.Machine.View(), name.String(), "i", "latest", "north"); err == nil {
		t.Error("an unmarked request resolved a shared name")
	}
}
