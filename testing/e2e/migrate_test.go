package e2e

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"loggia/api/v1"
)

// azureFront is a proxy before the cluster that plays Azure. It records the requests, and can stall a download.
type azureFront struct {
	*httptest.Server
	mu         sync.Mutex
	writes     []string // as METHOD PATH
	downloaded int64
	stallAfter string        // downloads stall while this ends the last write
	stalled    chan struct{} // receives when one does
}

func newAzureFront(t *testing.T, a *arm) *azureFront {
	f := &azureFront{stalled: make(chan struct{}, 100)}
	target, _ := url.Parse(a.base)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, proxy.ErrorLog = a.http.Transport, log.New(io.Discard, "", 0)
	proxy.ModifyResponse = func(r *http.Response) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if r.Header.Del("Retry-After"); r.StatusCode == http.StatusPartialContent {
			f.downloaded += r.ContentLength
		}
		return nil
	}
	f.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		download := !strings.HasPrefix(r.URL.Path, "/subscriptions/")
		if download && r.Header.Get("Authorization") != "" {
			t.Error("the token was sent to a SAS URL")
		}
		f.mu.Lock()
		if r.Method != http.MethodGet {
			f.writes = append(f.writes, r.Method+" "+r.URL.Path)
		}
		stall := download && f.stallAfter != "" && strings.HasSuffix(f.writes[len(f.writes)-1], f.stallAfter)
		f.mu.Unlock()
		if stall {
			f.stalled <- struct{}{}
			<-r.Context().Done()
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(f.Close)
	return f
}

// reset returns what was recorded, and starts again.
func (f *azureFront) reset(stallAfter string) (created int, writes []string, downloaded int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	writes, downloaded, f.writes, f.downloaded, f.stallAfter = f.writes, f.downloaded, nil, 0, stallAfter
	return strings.Count(strings.Join(writes, "\n"), "PUT "), writes, downloaded
}

// fakeAz returns the environment in which az is logged in to the front.
func fakeAz(t *testing.T, f *azureFront, subscription, token string) []string {
	dir := t.TempDir()
	script := fmt.Sprintf(`#!/bin/sh
case "$*" in
"cloud show --output json") echo '{"endpoints": {"resourceManager": "%s/"}}' ;;
"account get-access-token --subscription %s --output json") echo '{"accessToken": "%s", "expiresOn": "2099-01-01 00:00:00.000000"}' ;;
*) echo "ERROR: Subscription not found" >&2; exit 1 ;;
esac
`, f.URL, subscription, token)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: f.Certificate().Raw})
	for name, content := range map[string][]byte{"az": []byte(script), "ca.pem": ca} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "REQUESTS_CA_BUNDLE=" + filepath.Join(dir, "ca.pem")}
}

func TestMigrateFromAzure(t *testing.T) {
	t.Parallel()
	type object = map[string]any
	azure, here, dir := startDev(t, "westeurope,northeurope"), startDev(t, "west,east"), t.TempDir()
	source, target := newARM(t, azure, "westeurope"), newARM(t, here, "west")
	subscription := azure.vars["LOGGIA_SUBSCRIPTION"]
	group := "/subscriptions/" + subscription + "/resourceGroups/default"
	compute := group + "/providers/Microsoft.Compute"
	put := func(path string, body object) {
		t.Helper()
		body["location"] = "westeurope"
		r := source.do("PUT", compute+path+"?api-version=2024-03-03", body)
		if r.status/100 != 2 {
			t.Fatalf("PUT %s: %s", path, r.raw)
		}
		source.succeeds(r)
	}

	large, small := image(t, filepath.Join(dir, "os.raw"), 4, 1), image(t, filepath.Join(dir, "data.raw"), 1, 2)
	edit(t, large, 20<<30-512, bytes.Repeat([]byte{1}, 512))
	builder := azure.at("westeurope")
	builder.ok(t, "publish", large, "build/i/1.0.0", "--data-disk", "2="+small)
	put("/galleries/prod", object{"tags": object{"team": "os"}})
	put("/galleries/prod/applications/agent", object{"properties": object{"supportedOSType": "Linux"}})
	put("/galleries/prod/images/debian", object{"tags": object{"os": "debian"}, "properties": object{
		"osType": "Linux", "osState": "Generalized", "hyperVGeneration": "V2", "description": "Debian", "eula": "GPL",
		"identifier": object{"publisher": "p", "offer": "o", "sku": "s"}, "recommended": object{"vCPUs": object{"min": 2}},
		"features": []object{{"name": "SecurityType", "value": "TrustedLaunch"}}, "endOfLifeDate": "2099-01-01T00:00:00Z",
		"purchasePlan": object{"name": "n", "publisher": "p", "product": "x"}}})
	put("/galleries/prod/images/debian/versions/1.10.0", object{"tags": object{"build": "7"}, "properties": object{
		"storageProfile": object{"source": object{"id": compute + "/galleries/build/images/i/versions/1.0.0"},
			"osDiskImage": object{"hostCaching": "ReadWrite"}},
		"securityProfile": object{"uefiSettings": object{"signatureTemplateNames": []string{"MicrosoftWindowsTemplate"}}},
		"publishingProfile": object{"endOfLifeDate": "2098-01-01T00:00:00Z",
			"targetRegions": []object{{"name": "westeurope"}, {"name": "northeurope", "regionalReplicaCount": 2}}}}})
	builder.ok(t, "publish", small, "prod/debian/1.9.0", "--regions", "westeurope,northeurope")
	builder.ok(t, "publish", small, "prod/debian/2.0.0", "--exclude-from-latest")

	front := newAzureFront(t, source)
	u := here.at("west").with(fakeAz(t, front, subscription, source.token)...)
	base := []string{"migrate", "azure", "--subscription", subscription, "-g", "default", "--gallery", "prod"}
	migrate := func(more ...string) []string {
		return slices.Concat(base, []string{"--region", "westeurope=west,North Europe=east"}, more)
	}
	prints := func(r result, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if all := strings.Join(strings.Fields(r.out+r.err), " "); r.code != 0 || !strings.Contains(all, text) {
				t.Fatalf("%s: exit code %d, want %q in:\n%s%s", r.name(), r.code, text, r.out, r.err)
			}
		}
	}
	disksInAzure := func() (names []string) {
		for _, d := range source.do("GET", compute+"/disks", nil).at("value").([]any) {
			names = append(names, d.(object)["name"].(string))
		}
		return names
	}
	interrupt := func(signal syscall.Signal) int {
		t.Helper()
		front.reset("-lun2/beginGetAccess")
		cmd := u.command(migrate()...)
		var out bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		select {
		case <-front.stalled:
		case err := <-ended:
			t.Fatalf("it ended early: %v\n%s", err, &out)
		}
		_ = cmd.Process.Signal(signal)
		<-ended
		return cmd.ProcessState.ExitCode()
	}

	// Variables never select the source, and a dry run writes nothing.
	u.with("LOGGIA_SUBSCRIPTION="+subscription, "LOGGIA_RESOURCE_GROUP=default").fails(t, 2,
		[]string{"--subscription is required", "--resource-group is required"}, "migrate", "azure", "--gallery", "prod")
	u.fails(t, 3, []string{"--to-resource-group"}, migrate("--to-resource-group", "missing", "--dry-run")...)
	u.fails(t, 3, []string{"--to-subscription"}, migrate("--to-subscription", "missing", "--dry-run")...)
	u.fails(t, 2, []string{"northeurope, westeurope"}, append(slices.Clone(base), "--region", "westus=west")...)
	prints(u.run(t, append(slices.Clone(base), "--region", "westeurope=west", "--latest", "1", "--dry-run")...),
		"prod/debian/2.0.0 create west=1 prod/debian/1.10.0 create west=1", "-os (20 GiB, westeurope)", "--region northeurope=",
		"prod/agent: VM applications", "prod/debian/1.9.0: versions beyond --latest 1", "guest state", "purchase plan")
	if _, writes, _ := front.reset(""); len(writes) > 0 {
		t.Errorf("the dry run wrote %v", writes)
	}
	u.fails(t, 3, nil, "gallery", "show", "prod")

	// A lock in Azure would keep the temporary disks.
	azure.ok(t, "lock", "create", "keep", "-g", "default")
	u.fails(t, 5, []string{"--temporary-resource-group"}, migrate()...)
	azure.ok(t, "lock", "delete", "keep", "-g", "default")

	// Ctrl-C cleans up. A kill cannot.
	if code := interrupt(syscall.SIGINT); code != 130 || len(disksInAzure()) > 0 {
		t.Errorf("after Ctrl-C: exit code %d, disks %v", code, disksInAzure())
	}
	if _, _, downloaded := front.reset(""); downloaded > 4*mib {
		t.Errorf("downloaded %d bytes of a 20 GiB disk with 3 MiB of data", downloaded)
	}
	interrupt(syscall.SIGKILL)
	left := disksInAzure()
	if created, _, _ := front.reset(""); len(left) != 1 || created != 1 {
		t.Fatalf("the second run created %d disks and left %v; want only the data disk", created, left)
	}
	put("/disks/users-copy", object{"tags": source.do("GET", compute+"/disks/"+left[0], nil).at("tags"),
		"properties": object{"creationData": object{"createOption": "Copy", "sourceResourceId": compute + "/disks/" + left[0]}}})

	r := u.run(t, migrate()...)
	prints(r, "deleting "+left[0], "prod/debian/1.9.0 created west=1,east=1")
	if left = disksInAzure(); !slices.Equal(left, []string{"users-copy"}) {
		t.Errorf("the disks in Azure are %v", left)
	}
	if strings.Index(r.err, "created prod/debian/1.10.0") > strings.Index(r.err, "created prod/debian/2.0.0") {
		t.Errorf("latest was not copied first:\n%s", r.err)
	}
	roots := func(u user, name string) (all []string) {
		for _, d := range read[v1.Version](t, u, "version", "show", name).Disks {
			all = append(all, fmt.Sprint(d.LUN, d.Size, d.Root))
		}
		return all
	}
	for _, name := range []string{"prod/debian/1.9.0", "prod/debian/1.10.0", "prod/debian/2.0.0"} {
		if got, want := roots(u, name), roots(builder, name); len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s has the disks %v, want %v", name, got, want)
		}
	}
	copied := strings.Replace(compute, subscription, here.vars["LOGGIA_SUBSCRIPTION"], 1)
	for path, members := range map[string][]string{"": {"tags"}, "/images/debian": {"tags", "properties"},
		"/images/debian/versions/2.0.0": {"properties.publishingProfile.excludeFromLatest"},
		"/images/debian/versions/1.10.0": {"tags.build", "properties.securityProfile", "properties.publishingProfile.endOfLifeDate",
			"properties.storageProfile.osDiskImage.hostCaching"}} {
		got, want := target.do("GET", copied+"/galleries/prod"+path, nil), source.do("GET", compute+"/galleries/prod"+path, nil)
		for _, m := range members {
			if want.at(m) == nil || !reflect.DeepEqual(got.at(m), want.at(m)) {
				t.Errorf("prod%s: %s is %v, want %v", path, m, got.at(m), want.at(m))
			}
		}
	}

	// What was revoked or deleted here stays so, and nothing is overwritten.
	front.reset("")
	prints(u.run(t, migrate()...), "prod/debian exists prod/debian/2.0.0 exists prod/debian/1.10.0 exists")

	// A copy that is damaged does not count as existing. Its disks are exported again.
	for _, region := range []string{"west", "east"} {
		files, _ := objects(t, filepath.Join(here.dir, "data", region, "store"))
		for path := range files {
			if strings.Contains(path, "/p/") {
				edit(t, path, 20, []byte("damage"))
			}
		}
	}
	check(t, u, 9, "--region", "east")
	check(t, u, 9, "--region", "west")
	prints(u.run(t, migrate("--dry-run")...), "prod/debian/1.10.0 repair its copy here is damaged")
	prints(u.run(t, migrate()...), "prod/debian/1.10.0 repaired")
	u.pullsAs(t, "prod/debian/1.9.0", small)
	front.reset("")

	u.ok(t, "version", "delete", "prod/debian/1.9.0")
	u.ok(t, "gallery", "update", "prod", "--soft-delete")
	u.ok(t, "version", "delete", "prod/debian/2.0.0")
	u.ok(t, "version", "revoke", "prod/debian/1.10.0", "--reason", "test")
	prints(u.run(t, migrate()...), "2.0.0 skip it is soft-deleted", "1.10.0 skip it is revoked", "1.9.0 skip it was deleted")
	u.ok(t, "lock", "create", "frozen", "prod", "--level", "ReadOnly")
	u.fails(t, 5, []string{"frozen"}, migrate("--copy-deleted")...)
	u.ok(t, "lock", "delete", "frozen", "prod")
	u.ok(t, "publish", small, "prod/debian/1.9.0")
	u.fails(t, 5, []string{"prod/debian/1.9.0", "does not name this source"}, migrate()...)
	u.ok(t, "publish", small, "other/debian/5.0.0")
	u.fails(t, 5, []string{"other/debian", "identifier, features"}, migrate("--to-gallery", "other")...)
	if _, writes, _ := front.reset(""); len(writes) > 0 {
		t.Errorf("runs with nothing to copy wrote %v", writes)
	}

	// The destination's encryption applies.
	u.ok(t, "resource-group", "create", "moved")
	u.ok(t, "encryption-set", "create", "keys", "--key", "prod", "-g", "moved")
	secure := migrate("--to-gallery", "secure", "--to-resource-group", "moved")
	prints(u.run(t, append(slices.Clone(secure), "--latest", "1", "--encryption-set", "keys")...), "secure/debian/1.10.0 created")
	u.ok(t, "image", "update", "secure/debian", "--require-encryption")
	u.fails(t, 5, []string{"requires encryption"}, secure...)
	u.ok(t, "image", "update", "secure/debian", "--default-encryption-set", "keys", "-g", "moved")
	u.ok(t, secure...)
	for _, name := range []string{"secure/debian/1.10.0", "secure/debian/1.9.0"} {
		if v := read[v1.Version](t, u, "version", "show", name); !v.Encrypted || !strings.Contains(v.ID, "/moved/") {
			t.Errorf("%s: encrypted %v", v.ID, v.Encrypted)
		}
	}
}
