//go:build full

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
)

func TestManagedDisksAndCost(t *testing.T) {
	s := startServers(t, []string{"a", "b", "c"}, nil)
	s.bootstrap(t)
	t.Run("cost and dry runs", func(t *testing.T) { costAndDryRuns(t, s.at("a")) })
	t.Run("shared references", func(t *testing.T) { disksFromSharedImages(t, s) })
	t.Run("running downloads", func(t *testing.T) { revocationStopsDownloads(t, s) })
	t.Run("page upload", func(t *testing.T) { pageUploadWithRestart(t, s) })
}

// costAndDryRuns follows the manual's worked example, with MiB in place of GiB.
func costAndDryRuns(t *testing.T, u user) {
	dir := t.TempDir()
	disk, empty := image(t, filepath.Join(dir, "os.raw"), 13, 1), image(t, filepath.Join(dir, "data.raw"), 0, 1)
	edit(t, disk, 127*mib-1, []byte{0})
	edit(t, empty, 32*mib-1, []byte{0})
	prices := filepath.Join(dir, "prices.yaml")
	table := "{currency: '=1+1', storage: [{class: Standard_LRS, price: 1024}], egress: [{price: 1024}, {from: a, to: c, price: 2048}]}"
	if err := os.WriteFile(prices, []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	u.ok(t, "price", "set", prices)
	near := func(what string, got, want int64) {
		t.Helper()
		if t.Log(what, got, want); max(got-want, want-got) > want/10+64<<10 {
			t.Errorf("%s: %d bytes, want about %d", what, got, want)
		}
	}

	publish := []string{"publish", disk, "g/i/1.0.0", "--data-disk", "0=" + empty, "--regions", "a=2,b=2,c=2"}
	first := read[v1.Estimate](t, u, append(publish, "--dry-run")...).Regions[1].Bytes
	u.fails(t, 3, nil, "gallery", "show", "g")
	u.ok(t, publish...)
	total := read[v1.Cost](t, u, "cost").Total
	if total.StorageBytes != 6*10*mib || total.EgressBytes != 2*10*mib || total.EgressCost != 30 {
		t.Errorf("worked example: %+v", total)
	}
	near("stored", total.StoredBytes, 6*first)
	near("sent", total.SentBytes, 2*first)
	from := time.Now().Add(time.Hour)
	month := read[v1.Cost](t, u, "cost", "--from", from.Format(time.RFC3339), "--to", from.Add(730*time.Hour).Format(time.RFC3339))
	if month.Total.Cost != 60 {
		t.Errorf("a month of storage: %+v", month.Total)
	}
	if csv := u.ok(t, "cost", "--by", "region", "-o", "csv"); strings.Count(csv, ",'=1+1,") != 3 {
		t.Errorf("CSV:\n%s", csv)
	}

	noise, err := os.ReadFile(image(t, filepath.Join(dir, "noise.raw"), 1, 2))
	if err != nil {
		t.Fatal(err)
	}
	edit(t, disk, 64*mib, noise)
	near("estimated upload", read[v1.Estimate](t, u, "publish", disk, "g/i/2.0.0", "--dry-run").Regions[0].Bytes, mib)
	u.ok(t, "publish", disk, "g/i/2.0.0", "--regions", "a")
	near("stored after deduplication", read[v1.Cost](t, u, "cost", "--by", "version").Rows[1].StoredBytes, mib)
	u.ok(t, "limit", "set", "--to", "b", "1MiB/s")
	b := read[v1.Estimate](t, u, "version", "update", "g/i/2.0.0", "--regions", "a,b", "--dry-run").Regions[1]
	if b.Bytes < mib/2 || b.Bytes > 2*mib || b.Seconds == nil || *b.Seconds != float64(b.Bytes)/mib {
		t.Errorf("estimated update: %+v", b)
	}
	if v := read[v1.Version](t, u, "version", "show", "g/i/2.0.0"); len(v.TargetRegions) != 1 {
		t.Errorf("the dry run changed the regions: %+v", v.TargetRegions)
	}
	u.ok(t, "version", "update", "g/i/2.0.0", "--regions", "a,c", "--wait", "all")
	u.ok(t, "limit", "set", "--from", "a", "512KiB/s")
	b = read[v1.Estimate](t, u, "version", "update", "g/i/2.0.0", "--regions", "a,b", "--dry-run").Regions[1]
	if b.Seconds == nil || *b.Seconds != 2*float64(b.Bytes)/mib {
		t.Errorf("the estimate reads from the region that the update removes: %+v", b)
	}
	u.ok(t, "limit", "remove", "--from", "a")
	u.fails(t, 5, []string{"same number"}, "publish", disk, "g/i/2.00.0", "--dry-run")
	u.fails(t, 2, []string{"--by gallery"}, "cost", "--resource-group", "default")
	if preview := u.ok(t, "retention", "set", "g/i", "--max-versions", "1", "--dry-run"); !strings.Contains(preview, "latest in b") {
		t.Errorf("preview:\n%s", preview)
	}
	u.ok(t, "quota", "set", "disksize", "100MiB")
	u.fails(t, 5, []string{"DiskSize"}, "publish", disk, "g/i/3.0.0")
	u.ok(t, "quota", "remove", "DiskSize")
}

// blobRequest downloads a blob, or writes pages at an offset.
func (a *arm) blobRequest(url string, offset int, pages []byte) (int, []byte) {
	r, _ := http.NewRequest("GET", url, nil)
	if pages != nil {
		r, _ = http.NewRequest("PUT", url+"?comp=page", bytes.NewReader(pages))
		r.Header.Set("X-Ms-Page-Write", "update")
		r.Header.Set("X-Ms-Range", fmt.Sprintf("bytes=%d-%d", offset, offset+len(pages)-1))
	}
	resp, err := a.http.Do(r)
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, body
}

func disksFromSharedImages(t *testing.T, s *servers) {
	a := newARM(t, &s.cluster, "a")
	file := image(t, filepath.Join(t.TempDir(), "disk.raw"), 1, 3)
	want, _ := os.ReadFile(file)
	sub, principal, _ := s.secondTenant(t)
	consumer, group := *a, "/subscriptions/"+sub.ID+"/resourceGroups/mine"
	consumer.token = a.login(principal.ClientID, principal.ClientSecret)
	consumer.want(201, "", "PUT", group, map[string]any{"location": "a"})
	for _, name := range []string{"shared", "community"} {
		s.at("a").ok(t, "publish", file, name+"/i/1.0.0")
	}
	galleries := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute/galleries/"
	s.at("a").ok(t, "share", "add", "shared", "--subscription-ids", sub.ID)
	s.at("a").ok(t, "share", "community", "community", "--prefix", "contoso", "--publisher-email", "images@example.org",
		"--publisher-url", "https://example.org", "--eula", "https://example.org/terms")
	unique := a.want(200, "", "GET", galleries+"shared", nil).at("properties.identifier.uniqueName")
	public := a.want(200, "", "GET", galleries+"community", nil).at("properties.sharingProfile.communityGalleryInfo.publicNames")
	names, _ := public.([]any)
	for member, id := range map[string]string{
		"sharedGalleryImageId":    fmt.Sprint("/SharedGalleries/", unique, "/Images/i/Versions/1.0.0"),
		"communityGalleryImageId": "/CommunityGalleries/" + fmt.Sprint(names...) + "/Images/i/Versions/latest",
	} {
		disk := group + "/providers/Microsoft.Compute/disks/" + member
		consumer.succeeds(consumer.want(200, "", "PUT", disk,
			diskBody("a", map[string]any{"createOption": "FromImage", "galleryImageReference": map[string]any{member: id}})))
		if status, got := a.blobRequest(consumer.diskURL(disk, "Read")+"?format=raw", 0, nil); !bytes.Equal(got, want) {
			t.Errorf("%s: status %d, and the %d exported bytes differ", member, status, len(got))
		}
	}
}

func pageUploadWithRestart(t *testing.T, s *servers) {
	a := newARM(t, &s.cluster, "a")
	raw := image(t, filepath.Join(t.TempDir(), "disk.raw"), 4, 4)
	vhd, _ := os.ReadFile(convert(t, raw, "vpc", raw+".vhd", "-o", "subformat=fixed,force_size=on"))
	disk := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute/disks/up"
	a.want(200, "", "PUT", disk, diskBody("c", map[string]any{"createOption": "Upload", "uploadSizeBytes": len(vhd)}))
	url := a.diskURL(disk, "Write")
	write := func(want, offset int, pages []byte) {
		t.Helper()
		if status, body := a.blobRequest(url, offset, pages); status != want {
			t.Errorf("write at %d: status %d, want %d: %s", offset, status, want, body)
		}
	}
	write(201, 3*mib, vhd[:mib])
	write(201, 3*mib, vhd[3*mib:4*mib]) // zeros over data
	write(201, 0, vhd[:3*mib])
	write(416, len(vhd), vhd[:512])
	for _, step := range []struct {
		authMode, network string
		status            int
	}{{"None", "DenyAll", 403}, {"AzureActiveDirectory", "AllowAll", 401}, {"None", "AllowAll", 201}} {
		a.want(200, "", "PATCH", s.address("c")+disk,
			map[string]any{"properties": map[string]any{"dataAccessAuthMode": step.authMode, "networkAccessPolicy": step.network}})
		write(step.status, 0, vhd[:512])
	}
	s.daemons["c"].kill(t)
	s.begin("c")
	s.ready(t, "c")
	if op := a.wait(a.want(202, "", "POST", disk+"/endGetAccess", nil)); !strings.Contains(fmt.Sprint(op["error"]), "fixed VHD") {
		t.Errorf("without a footer: %v", op)
	}
	write(403, 4*mib, vhd[4*mib:])
	url = a.diskURL(disk, "Write")
	write(201, 4*mib, vhd[4*mib:])
	a.succeeds(a.want(202, "", "POST", disk+"/endGetAccess", nil))
	a.want(409, "OperationNotAllowed", "POST", disk+"/beginGetAccess", map[string]any{"access": "Write", "durationInSeconds": 60})
	url = a.diskURL(disk, "Read")
	write(405, 0, vhd[:512])
	if status, got := a.blobRequest(url+"?format=raw", 0, nil); !bytes.Equal(got, vhd[:4*mib]) {
		t.Errorf("status %d, and the %d exported bytes differ", status, len(got))
	}
}

func revocationStopsDownloads(t *testing.T, s *servers) {
	a := newARM(t, &s.cluster, "a")
	file := image(t, filepath.Join(t.TempDir(), "disk.raw"), 1, 5)
	edit(t, file, 96*mib-1, []byte{0}) // more than the socket buffers hold
	s.at("a").ok(t, "publish", file, "revoked/i/1.0.0")
	compute := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute"
	disk := compute + "/disks/revoked"
	a.succeeds(a.want(200, "", "PUT", disk, diskBody("a", map[string]any{"createOption": "FromImage",
		"galleryImageReference": map[string]any{"id": compute + "/galleries/revoked/images/i/versions/1.0.0"}})))
	for _, query := range []string{"", "?format=raw"} {
		resp, err := a.http.Get(a.diskURL(disk, "Read") + query)
		if err != nil || resp.StatusCode != 200 {
			t.Fatal(resp, err)
		}
		defer resp.Body.Close()
		a.want(200, "", "POST", disk+"/endGetAccess", nil)
		if n, err := io.Copy(io.Discard, resp.Body); err == nil {
			t.Errorf("%q: all %d bytes arrived after the revocation", query, n)
		}
	}
}
