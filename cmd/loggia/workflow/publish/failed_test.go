package publish_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
)

func firstDisk() []byte { return bytes.Repeat([]byte("a"), 1<<20) }

func gzipped(data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	w.Write(data)
	w.Close()
	return out.Bytes()
}

// sourceServer serves the files in dir. It sends firstDisk with gzip below /encoded, and at /gated once gate is closed.
// /stalled never responds.
func sourceServer(dir string, gate <-chan struct{}) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/gated", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-gate:
			w.Write(firstDisk())
		case <-r.Context().Done():
		}
	})
	mux.Handle("/", http.FileServer(http.Dir(dir)))
	mux.HandleFunc("/stalled", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/encoded/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		w.Write(gzipped(firstDisk()))
	})
	return mux
}

func (j jobs) put(t *testing.T, id, apiVersion string, body any) string {
	t.Helper()
	if _, err := j.Client.ARM(j.ctx, client.ARMRequest{Method: http.MethodPut, Path: id, APIVersion: apiVersion, Body: body}, nil); err != nil {
		t.Fatal(err)
	}
	return id
}

func (j jobs) lock(t *testing.T, v v1.Version, level string) {
	j.put(t, v.ID+arm.LocksPath+"/keep", arm.LockAPIVersion, map[string]any{"properties": map[string]string{"level": level}})
}

func (j jobs) encryptionSet(t *testing.T) string {
	set := arm.EncryptionSet{Location: "west"}
	if err := set.SetKey("k"); err != nil {
		t.Fatal(err)
	}
	group, _, _ := strings.Cut(j.first.ID, "/galleries/")
	return j.put(t, group+"/diskEncryptionSets/k", arm.EncryptionSetAPIVersion, set)
}

// failProtected leaves a failed import that is encrypted, excluded from latest and tagged.
func (j jobs) failProtected(t *testing.T, number string, from v1.Import) v1.Version {
	r := named(number)
	r.Version.EncryptionSet, r.Version.ExcludeFromLatest = j.encryptionSet(t), true
	r.Version.Tags = map[string]string{"hold": "1"}
	r.Version.Priority = "low"
	return j.imported(t, r, from)
}

func (j jobs) testRetriedImport(t *testing.T) {
	failed := j.failProtected(t, "7.0.0", j.url("late"))
	j.local("late", "a")
	got := j.imported(t, named("7.0.0"), j.url("late"))
	if len(got.Disks) == 0 || !got.Published.Equal(failed.Published) || !got.Encrypted || !got.ExcludeFromLatest || len(got.Tags) == 0 {
		t.Errorf("unchanged retry: %+v", got)
	}

	// The channel is set while the first attempt waits for its source.
	from := j.url("gated")
	from.Checksum = fmt.Sprintf("%064d", 1)
	first, err := j.Import(j.ctx, named("7.0.1"), from)
	if err != nil {
		t.Fatal(err)
	}
	_, err = j.Client.SetChannel(j.ctx, "g", "i", "test", v1.ChannelRequest{Version: "7.0.1"}, client.Precondition{})
	close(j.gate)
	if err != nil {
		t.Fatal(err)
	}
	j.awaitImport(t, first.Version)
	if _, err := j.Estimate(j.ctx, j.local("7.0.1", "a")); !errors.Is(err, gallery.ErrInUse) {
		t.Errorf("dry run over a failed import on a channel: %v", err)
	}
	from.Checksum = fmt.Sprintf("%x", sha256.Sum256(firstDisk()))
	if got := j.imported(t, named("7.0.1"), from); !publish.SameContent(got, j.first) {
		t.Errorf("corrected checksum on a channel: %+v", got)
	}
	if err := j.CheckNotReplaced(j.ctx, first); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("the job with the wrong checksum gets %v", err)
	}
}

func (j jobs) testInheritedSettings(t *testing.T) {
	for number, correct := range map[string]func(string) (publish.Result, error){
		"7.1.0": func(n string) (publish.Result, error) { return j.Import(j.ctx, named(n), j.url("1.0.0")) },
		"7.1.1": func(n string) (publish.Result, error) { return j.Publish(j.ctx, j.local(n, "a")) },
		"7.1.2": func(n string) (publish.Result, error) { return j.Copy(j.ctx, named(n), j.first, v1.Image{}) },
	} {
		j.failProtected(t, number, j.url("missing"))
		result, err := correct(number)
		if err != nil {
			t.Fatalf("%s: %v", number, err)
		}
		v := j.awaitImport(t, result.Version)
		if len(v.Disks) != 1 || !v.Disks[0].Encrypted || !v.ExcludeFromLatest || v.Tags["hold"] != "1" || v.Priority != "low" {
			t.Errorf("%s: %+v", number, v)
		}
	}

	j.failProtected(t, "7.1.4", j.url("missing"))
	included := named("7.1.4")
	included.ForLatest = true
	got := j.imported(t, included, j.url("missing"))
	if !got.Encrypted || got.ExcludeFromLatest || got.TargetRegions[0].ExcludeFromLatest != nil {
		t.Errorf("for latest: %+v", got)
	}

	// Only ARM knows the keys for Secure Boot.
	type object = map[string]any
	id := j.put(t, path.Dir(j.first.ID)+"/7.1.3", "2024-03-03", object{"location": "west", "properties": object{
		"storageProfile":  object{"osDiskImage": object{"source": object{"uri": j.web + "/missing"}}},
		"securityProfile": object{"uefiSettings": object{"signatureTemplateNames": []string{"MicrosoftWindowsTemplate"}}},
	}})
	j.awaitImport(t, named("7.1.3").Version)
	j.imported(t, named("7.1.3"), j.url("1.0.0"))
	var shown json.RawMessage
	_, err := j.Client.ARM(j.ctx, client.ARMRequest{Path: id, APIVersion: "2024-03-03"}, &shown)
	if !bytes.Contains(shown, []byte("MicrosoftWindowsTemplate")) || bytes.Contains(shown, []byte("/missing")) {
		t.Errorf("got %s, %v", shown, err)
	}
}

func (j jobs) testKeptFailedImport(t *testing.T) {
	failed := j.imported(t, named("7.2.0"), j.url("missing"))
	premium := named("7.2.0")
	premium.Version.TargetRegions = []v1.TargetRegion{{Name: "west", ReplicaCount: 1, StorageClass: "Premium_LRS"}}
	if _, err := j.Import(j.ctx, premium, j.url("1.0.0")); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("a storage class that the region lacks: %v", err)
	}
	wrong := j.local("7.2.0", "a")
	wrong.Sources[0].Root = "another digest"
	if _, err := j.Publish(j.ctx, wrong); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("a publish that is refused after its upload: %v", err)
	}
	if _, err := j.Client.Version(j.ctx, "g", "i", "7.2.0", ""); err != nil {
		t.Fatalf("the failed import after a refused correction: %v", err)
	}

	r := j.local("7.2.0", "a")
	if _, err := j.Estimate(j.ctx, r); err != nil {
		t.Errorf("dry run: %v", err)
	}
	j.lock(t, failed, "CanNotDelete")
	_, dryRun := j.Estimate(j.ctx, r)
	if _, err := j.Publish(j.ctx, r); !errors.Is(err, gallery.ErrLocked) || !errors.Is(dryRun, gallery.ErrLocked) {
		t.Errorf("with a lock: %v, and the dry run: %v", err, dryRun)
	}

	running, err := j.Import(j.ctx, named("7.2.1"), j.url("stalled"))
	if err != nil {
		t.Fatal(err)
	}
	j.lock(t, running.Version, "ReadOnly")
	if _, err := j.Import(j.ctx, named("7.2.1"), j.url("stalled")); !errors.Is(err, gallery.ErrLocked) {
		t.Errorf("joining under a lock: %v", err)
	}
}

// The second checksum has another algorithm, so the repeat downloads the file.
func (j jobs) testEncodedSource(t *testing.T) {
	for number, c := range map[string]struct {
		name string
		file []byte
	}{
		"7.3.0": {"encoded/disk.gz", gzipped(firstDisk())},
		"7.3.1": {"encoded/disk.raw", firstDisk()},
	} {
		from := j.url(c.name)
		from.AsIs = path.Ext(c.name) == ".raw"
		from.Checksum = fmt.Sprintf("%x", sha256.Sum256(c.file))
		if v := j.imported(t, named(number), from); len(v.Disks) == 0 {
			t.Fatalf("%s: %+v", c.name, v.Imports)
		}
		from.Checksum = fmt.Sprintf("%x", sha512.Sum512(c.file))
		if _, err := j.Import(j.ctx, named(number), from); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		from.Checksum = fmt.Sprintf("%0128d", 1)
		if _, err := j.Import(j.ctx, named(number), from); !strings.Contains(fmt.Sprint(err), "does not match --checksum") {
			t.Errorf("%s with a wrong checksum: %v", c.name, err)
		}
	}
}

func (j jobs) testCopyOntoSameBytes(t *testing.T) {
	encrypted := j.first
	encrypted.Encrypted = true
	if _, err := j.Copy(j.ctx, named("1.0.0"), encrypted, v1.Image{}); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("encrypted source: %v", err)
	}
	windows := v1.Image{OSType: "Windows", OSState: "Generalized", HyperVGeneration: "V2", Architecture: "x64"}
	if _, err := j.Copy(j.ctx, named("1.0.0"), j.first, windows); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("other OS type: %v", err)
	}
}
