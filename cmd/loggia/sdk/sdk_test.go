package sdk_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/sdk"
	"loggia/cmd/loggia/workflow/dev"
	"loggia/gallery"
	"loggia/transfer/image"
)

var (
	disk      = bytes.Repeat([]byte("guest bytes\x00\x01\x02\xfe\xff"), 1<<16)
	sourceDir string
)

// TestMain runs the tests and examples in a directory with two images, and with the variables of a cluster of two regions.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "loggia-sdk-")
	check(err)
	defer os.RemoveAll(dir)
	sourceDir, err = os.Getwd()
	check(errors.Join(err, os.Chdir(dir)))
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(disk)
	check(errors.Join(err, w.Close()))
	check(errors.Join(os.WriteFile("debian.raw", disk, 0o600), os.WriteFile("debian.raw.gz", packed.Bytes(), 0o600)))

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	o := dev.Options{Regions: "west,east", Zones: 1, Data: "cluster", Log: io.Discard, LogLevel: "error",
		GCPeriod: time.Hour, GCGrace: time.Hour, ScrubPeriod: time.Hour, ScrubInterval: time.Hour}
	check(dev.Run(ctx, o, func(c dev.Cluster) error {
		os.Clearenv()
		for name, value := range map[string]string{"HOME": dir, "LOGGIA_ADDRESS": c.URLs[0], "LOGGIA_TOKEN": c.Token, "LOGGIA_CACERT": c.CAFile} {
			check(os.Setenv(name, value))
		}
		m.Run()
		stop()
		return nil
	}))
}

func connect(t *testing.T, o sdk.Options) *sdk.Client {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel() // the client outlives it
	c, err := sdk.Connect(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestOptionsTakeEffect(t *testing.T) {
	var log strings.Builder
	ctx, c, dir := t.Context(), connect(t, sdk.Options{Log: &log}), t.TempDir()
	data := filepath.Join(dir, "data")
	check(os.WriteFile(data, disk[16:4096+16], 0o600))
	v, err := c.Publish(ctx, "debian.raw", "options/os/1.0.0", sdk.PublishOptions{
		Regions: []string{"west", "east"}, DataDisks: map[int]string{3: data}, Checksum: fmt.Sprintf("%x", sha256.Sum256(disk)),
		Tags: map[string]string{"team": "os"}, ExcludeFromLatest: true,
	})
	if err != nil || len(v.TargetRegions) != 2 || v.Tags["team"] != "os" || !v.ExcludeFromLatest {
		t.Fatalf("%+v, %v", v, err)
	}
	check(c.Wait(ctx, "options/os/1.0.0", "East"))
	status, err := c.API().VersionStatus(ctx, "options", "os", "1.0.0")
	if err != nil || status.Regions[1].State != "Completed" {
		t.Errorf("after the wait: %+v, %v", status.Regions, err)
	}
	for name, test := range map[string]struct {
		o     sdk.PullOptions
		start []byte
	}{
		"os.img":   {sdk.PullOptions{Seed: "debian.raw"}, disk},
		"os.qcow2": {sdk.PullOptions{}, []byte("QFI")},
		"os":       {sdk.PullOptions{Format: "vmdk"}, []byte("KDMV")},
		"data.raw": {sdk.PullOptions{Disk: "3"}, disk[:4096]},
	} {
		_, err := c.Pull(ctx, "options/os/1.0.0", filepath.Join(dir, name), test.o)
		if got, _ := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.HasPrefix(got, test.start) {
			t.Errorf("%s has other content: %v", name, err)
		}
	}
	for _, text := range []string{"is durable in west", "1.0 MiB reused", "4.0 KiB of data verified"} {
		if !strings.Contains(log.String(), text) {
			t.Errorf("the log lacks %q:\n%s", text, &log)
		}
	}
}

func TestErrorsHaveKinds(t *testing.T) {
	ctx, c := t.Context(), connect(t, sdk.Options{})
	publish := func(name string, o sdk.PublishOptions) error {
		_, err := c.Publish(ctx, "debian.raw", name, o)
		return err
	}
	pull := func(c *sdk.Client, file string, o sdk.PullOptions) error {
		_, err := c.Pull(ctx, "errors/os/1.0.0", file, o)
		return err
	}
	check(publish("errors/os/1.0.0", sdk.PublishOptions{}))
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	check(errors.Join(err, os.WriteFile("key.pub", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600)))
	_, plainHTTP := sdk.Connect(ctx, sdk.Options{Addresses: []string{"ftp://127.0.0.1"}})

	for name, test := range map[string]struct{ got, want error }{
		"address":        {plainHTTP, sdk.ErrUsage},
		"token":          {pull(connect(t, sdk.Options{Token: "wrong"}), "out", sdk.PullOptions{}), gallery.ErrUnauthenticated},
		"repetition":     {publish("errors/os/1.0.0", sdk.PublishOptions{}), nil},
		"name":           {publish("errors/os", sdk.PublishOptions{}), sdk.ErrUsage},
		"alias":          {publish("errors/os/latest", sdk.PublishOptions{}), gallery.ErrInvalid},
		"region":         {publish("errors/os/2.0.0", sdk.PublishOptions{Regions: []string{"mars"}}), gallery.ErrInvalid},
		"checksum":       {publish("errors/os/2.0.0", sdk.PublishOptions{Checksum: strings.Repeat("0", 64)}), image.ErrChecksum},
		"encryption set": {publish("errors/os/2.0.0", sdk.PublishOptions{EncryptionSet: "none"}), gallery.ErrNotFound},
		"no target":      {c.Wait(ctx, "errors/os/1.0.0", "east"), sdk.ErrUsage},
		"no version":     {c.Wait(ctx, "errors/os/2.0.0"), gallery.ErrNotFound},
		"no file":        {pull(c, "", sdk.PullOptions{}), sdk.ErrUsage},
		"format":         {pull(c, "out", sdk.PullOptions{Format: "zip"}), sdk.ErrUsage},
		"unsigned":       {pull(c, "out", sdk.PullOptions{VerifyKeys: []string{"key.pub"}}), gallery.ErrVerification},
	} {
		if !errors.Is(test.got, test.want) {
			t.Errorf("%s: got %v, want %v", name, test.got, test.want)
		}
	}
}

func TestManualShowsTheExample(t *testing.T) {
	source, err := os.ReadFile(filepath.Join(sourceDir, "example_test.go"))
	check(err)
	page, err := os.ReadFile(filepath.Join(sourceDir, "../../../docs/reference/http-api.md"))
	check(err)
	_, body, _ := strings.Cut(string(source), "func Example() {")
	body, _, _ = strings.Cut(strings.ReplaceAll(body, "\n\t", "\n"), "// Output")
	if !strings.Contains(string(page), "```go"+body+"```") {
		t.Errorf("the manual lacks:%s", body)
	}
}

func TestProgressIsReported(t *testing.T) {
	ctx, c := t.Context(), connect(t, sdk.Options{})
	check(os.WriteFile("progress.raw", disk[:8192], 0o600))
	steps := map[string]sdk.PublishProgress{}
	_, err := c.Publish(ctx, "debian.raw.gz", "progress/os/1.0.0", sdk.PublishOptions{
		Regions: []string{"west", "east"}, DataDisks: map[int]string{2: "progress.raw"}, Bases: []string{},
		Progress: func(p sdk.PublishProgress) { steps[fmt.Sprint(p.Step, " ", p.File, " ", p.LUN)] = p },
	})
	check(err)
	if p := steps["read debian.raw.gz -1"]; p.Done == 0 {
		t.Errorf("no file was read: %+v", steps)
	}
	for step, size := range map[string]int{"upload debian.raw.gz -1": len(disk), "upload progress.raw 2": 8192} {
		if p := steps[step]; p.Done != int64(size) || p.Total != p.Done || p.Sent == 0 {
			t.Errorf("%s ended at %+v", step, p)
		}
	}

	var status v1.VersionStatus
	check(c.WaitWith(ctx, "progress/os/1.0.0", sdk.WaitOptions{Count: 2, Progress: func(s v1.VersionStatus) { status = s }}))
	if status.State != "Completed" || len(status.Regions) != 2 {
		t.Errorf("the wait ended at %+v", status)
	}

	var pulled sdk.PullProgress
	_, err = c.Pull(ctx, "progress/os/latest", "progress.out", sdk.PullOptions{
		Seed: "debian.raw", Progress: func(p sdk.PullProgress) { pulled = p },
	})
	if size := int64(len(disk)); err != nil || pulled != (sdk.PullProgress{Done: size, Total: size, Reused: size}) {
		t.Errorf("the pull ended at %+v: %v", pulled, err)
	}
}

func TestWaitFailsIfItsRegionIsRemoved(t *testing.T) {
	ctx, c := t.Context(), connect(t, sdk.Options{})
	_, err := c.Publish(ctx, "debian.raw", "rival/os/1.0.0", sdk.PublishOptions{})
	check(err)
	setRegions := func(regions ...v1.TargetRegion) {
		_, err := c.API().PatchVersion(ctx, "rival", "os", "1.0.0", v1.VersionPatch{TargetRegions: &regions}, client.Precondition{})
		check(err)
	}
	_, err = c.API().PauseRegion(ctx, "east")
	check(err)
	defer c.API().ResumeRegion(ctx, "east")
	setRegions(v1.TargetRegion{Name: "west"}, v1.TargetRegion{Name: "east"})

	limited, cancel := context.WithCancel(ctx)
	err = c.WaitWith(limited, "rival/os/1.0.0", sdk.WaitOptions{Progress: func(v1.VersionStatus) { cancel() }})
	if !errors.Is(err, sdk.ErrInterrupted) || !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted wait: %v", err)
	}

	remove := sync.OnceFunc(func() { setRegions(v1.TargetRegion{Name: "west"}) })
	err = c.WaitWith(ctx, "rival/os/1.0.0", sdk.WaitOptions{Progress: func(v1.VersionStatus) { remove() }})
	if !errors.Is(err, sdk.ErrReplication) || !strings.Contains(err.Error(), "no longer targets east") {
		t.Errorf("got %v", err)
	}
}

func TestAdviceCanBeFollowed(t *testing.T) {
	var log strings.Builder
	ctx, c := t.Context(), connect(t, sdk.Options{Log: &log})
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range []string{"a.raw", "b.raw"} {
		check(w.WriteHeader(&tar.Header{Name: name, Size: int64(len(disk)), Mode: 0o600}))
		_, err := w.Write(disk)
		check(err)
	}
	check(errors.Join(w.Close(), os.WriteFile("two.tar", archive.Bytes(), 0o600)))
	publish := func(file, version string, o sdk.PublishOptions) error {
		_, err := c.Publish(ctx, file, "advice/os/"+version, o)
		return err
	}
	pull := func(file string, o sdk.PullOptions) error {
		_, err := c.Pull(ctx, "advice/os/1.0.0", file, o)
		return err
	}
	windows := sdk.Definition{OSType: "windows", HyperVGeneration: "V1"}

	for i, step := range []struct {
		got, kind error
		advice    string
	}{
		{publish("two.tar", "1.0.0", sdk.PublishOptions{}), sdk.ErrUsage, "choose one with PublishOptions.Member"},
		{publish("two.tar", "1.0.0", sdk.PublishOptions{Member: "b.raw", Definition: windows, Priority: "low"}), nil, ""},
		{publish("debian.raw", "1.0.0", sdk.PublishOptions{Priority: "high"}), sdk.ErrConflict, "PublishOptions.Priority differs"},
		{publish("debian.raw", "2.0.0", sdk.PublishOptions{Definition: sdk.Definition{OSType: "Linux"}}), sdk.ErrConflict, "(Windows, Generalized, V1, x64)"},
		{publish("debian.raw", "2.0.0", sdk.PublishOptions{Definition: sdk.Definition{OSType: "Plan9"}}), sdk.ErrUsage, "osType"},
		{publish("debian.raw", "2.0.0", sdk.PublishOptions{FromDescriptor: true}), sdk.ErrUsage, "with PublishOptions.Definition"},
		{publish("debian.raw", "2.0.0", sdk.PublishOptions{Format: "zip"}), sdk.ErrUsage, `PublishOptions.Format "zip"`},
		{publish("debian.raw", "2.0.0", sdk.PublishOptions{Bases: []string{"os"}}), sdk.ErrUsage, "PublishOptions.Bases"},
		{publish("debian.raw", "2.0.0", sdk.PublishOptions{DataDisks: map[int]string{-1: "x"}}), sdk.ErrUsage, "PublishOptions.DataDisks"},
		{pull("advice.raw", sdk.PullOptions{Seed: "two.tar"}), sdk.ErrUsage, "choose one with PullOptions.SeedMember"},
		{pull("advice.raw", sdk.PullOptions{Seed: "two.tar", SeedMember: "a.raw"}), nil, ""},
		{pull("advice.raw", sdk.PullOptions{Compress: true}), sdk.ErrUsage, `requires PullOptions.Format "qcow2"`},
		{pull("advice.raw", sdk.PullOptions{SignedAs: "g/i"}), sdk.ErrUsage, "needs PullOptions.VerifyKeys"},
		{pull("advice.ova", sdk.PullOptions{}), sdk.ErrUsage, `PullOptions.Format "raw"`},
		{pull("advice.raw", sdk.PullOptions{Mode: 0o4}), sdk.ErrUsage, "PullOptions.Mode 0004"},
		{connect(t, sdk.Options{Subscription: "none"}).Wait(ctx, "advice/os/1.0.0"), sdk.ErrNotFound, "check Options.Subscription"},
	} {
		if text := fmt.Sprint(step.got); !errors.Is(step.got, step.kind) || !strings.Contains(text, step.advice) || strings.Contains(text, "--") {
			t.Errorf("step %d: got %v, want %v with %q", i, step.got, step.kind, step.advice)
		}
	}
	if strings.Contains(log.String(), "--") {
		t.Errorf("the log has flags:\n%s", &log)
	}
}

func TestUsersTextArrivesUnchanged(t *testing.T) {
	const text = "ran with --force --format raw at 5%d; run loggia version revoke --undo"
	var log strings.Builder
	ctx, c := t.Context(), connect(t, sdk.Options{Log: &log})
	_, err := c.Publish(ctx, "debian.raw", "text/os/1.0.0", sdk.PublishOptions{})
	check(err)
	_, err = c.Pull(ctx, "text/os/1.0.0", text, sdk.PullOptions{})
	check(err)
	_, misnamed := c.Pull(ctx, "text/os/1.0.0", text+".ova", sdk.PullOptions{})
	_, err = c.API().RevokeVersion(ctx, "text", "os", "1.0.0", text)
	check(err)
	_, pulled := c.Pull(ctx, "text/os/1.0.0", "out", sdk.PullOptions{})
	_, published := c.Publish(ctx, "debian.raw", "text/os/1.0.0", sdk.PublishOptions{})
	for got, want := range map[string]string{
		log.String():          text + ": ",
		fmt.Sprint(misnamed):  text + ".ova: Loggia does not write",
		fmt.Sprint(pulled):    text,
		fmt.Sprint(published): text + "; publish a fixed build under a new number, or call Client.API().UndoRevocation",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestEndedCallReturnsTheContextsError(t *testing.T) {
	c := connect(t, sdk.Options{})
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	for _, ctx := range []context.Context{canceled, expired} {
		_, published := c.Publish(ctx, "debian.raw", "ended/os/1.0.0", sdk.PublishOptions{})
		_, pulled := c.Pull(ctx, "ended/os/1.0.0", "out", sdk.PullOptions{})
		for i, err := range []error{published, pulled, c.Wait(ctx, "ended/os/1.0.0")} {
			if !errors.Is(err, ctx.Err()) || (err == context.Canceled) != (ctx == canceled) || sdk.ExitCode(err) != 130 {
				t.Errorf("call %d: got %#v, want %v", i, err, ctx.Err())
			}
		}
	}
}

func TestOptionsEncodeAsJSON(t *testing.T) {
	for _, options := range []any{&sdk.Options{}, &sdk.PublishOptions{}, &sdk.PullOptions{}, &sdk.WaitOptions{}} {
		text, err := json.Marshal(options)
		if err := errors.Join(err, json.Unmarshal(text, options)); err != nil {
			t.Errorf("%T: %v", options, err)
		}
	}
}
