package s3

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/blobstore/probe"
	"loggia/blobstore/retry"
	"loggia/testing/harness/fakes3"
)

// provider is a bucket with rules, and the settings that it needs.
type provider struct {
	options  Options
	rules    []fakes3.Rule
	checksum blobstore.Checksum // as found by a probe
}

const testKMSKey = "arn:aws:kms:eu-west-1:111122223333:key/test"

// providers returns new values, since some rules count requests.
func providers() map[string]provider {
	with := func(o Options, rules ...fakes3.Rule) provider { return provider{options: o, rules: rules} }
	return map[string]provider{
		"throttling":          with(Options{}, fakes3.Every(4, fakes3.SlowDown)),
		"server errors":       with(Options{}, fakes3.Every(12, fakes3.ServerError)),
		"Object Lock":         with(Options{}, fakes3.ObjectLock),
		"Object Lock, SHA256": {checksum: blobstore.ChecksumSHA256, rules: []fakes3.Rule{fakes3.ObjectLock}},
		"SSE-S3":              with(Options{Encryption: Encryption{Kind: SSES3}}, fakes3.Encryption("AES256", "")),
		"SSE-KMS":             with(Options{Encryption: Encryption{Kind: SSEKMS}}, fakes3.Encryption("aws:kms", "")),
		"minimal policy":      with(Options{Prefix: "loggia", HealthKey: "health"}, fakes3.PrefixPolicy("loggia")),
		"underscore":          with(Options{Bucket: "vm_images", Prefix: "VM Images/été+100%&#?"}),
		"capitals":            with(Options{Bucket: "VM-Images"}),
		"tenant":              with(Options{Bucket: "tenant:images"}),
		"long name":           with(Options{Bucket: "tenant:" + strings.Repeat("images.", 30) + "org", Prefix: "a b"}),
		"all at once": with(Options{Bucket: "-Images-", Prefix: "Loggia", Encryption: Encryption{KMSKeyID: testKMSKey}},
			fakes3.Every(7, fakes3.SlowDown), fakes3.NoCRC32C, fakes3.ObjectLock, fakes3.Encryption("aws:kms", testKMSKey),
			fakes3.PrefixPolicy("Loggia")),
	}
}

// withoutWaits are the production retries, without the time between them.
func withoutWaits() retry.Options {
	o := retry.Default()
	o.Random = func() float64 { return 0 }
	return o
}

func (p provider) start(t *testing.T) (*Store, *fakes3.Server) {
	t.Helper()
	o := p.options
	if o.Bucket == "" {
		o.Bucket = "images"
	}
	server := fakes3.Start(t, o.Bucket, p.rules...)
	o.Endpoint, o.CAFile = server.Endpoint, server.CAFile
	o.Credentials = Credentials{AccessKey: fakes3.AccessKey, SecretKey: fakes3.SecretKey}
	s := open(t, o)
	s.retries = withoutWaits()
	s.UseChecksum(p.checksum)
	return s, server
}

func content(t *testing.T, s blobstore.Store, key string) []byte {
	t.Helper()
	body, err := s.Get(t.Context(), key, 0, -1)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// A new method may send a new kind of request, which must work under the rules of providers too.
func TestEveryMethodMeetsTheProviders(t *testing.T) {
	tested := []string{
		"Put", "Get", "Stat", "List", "Delete", "Copy", "Capacity", "PutIfAbsent", "Presign", // the probe, and the conformance suite
		"PutChecksum", "Time", "ExpiryRules", "Warnings", // the probe
		"Upload", "OpenObject", "KeepsDeleted", "LocksObjects", // TestProviders
		"Close", "SetCredentials", "UseChecksum", // no request
	}
	for method := range reflect.TypeFor[*Store]().Methods() {
		if !slices.Contains(tested, method.Name) {
			t.Errorf("call %s in TestProviders, and list it here", method.Name)
		}
	}
}

// A conflict with another request does not mean that the key exists.
func TestConflictOfAConditionalPutIsRetried(t *testing.T) {
	conflict := fakes3.Refusal{Status: http.StatusConflict, Code: "ConditionalRequestConflict", Message: "try again"}
	conflicts := 2
	s, _ := provider{rules: []fakes3.Rule{func(r fakes3.Request) *fakes3.Refusal {
		if r.Operation != fakes3.PutObject || conflicts == 0 {
			return nil
		}
		conflicts--
		return &conflict
	}}}.start(t)
	retrying := compose.Direct(s, s.retries).(blobstore.ConditionalPutter)
	for _, want := range []bool{true, false} {
		if stored, err := retrying.PutIfAbsent(t.Context(), "key", []byte("data")); stored != want || err != nil {
			t.Errorf("got %v, %v; want %v", stored, err, want)
		}
	}
}

func TestProviders(t *testing.T) {
	data := bytes.Repeat([]byte("0123456"), uploadPartSize/7+1)
	for name, p := range providers() {
		t.Run(name, func(t *testing.T) {
			s, server := p.start(t)
			found, err := probe.Probe(t.Context(), s, probe.Options{Retry: &s.retries})
			complete := found.ConditionalPut && found.ServerCopy && found.Links && found.Checksum != blobstore.ChecksumNone
			if err != nil || !complete || len(found.Warnings) > 0 {
				t.Errorf("the probe found %+v, %v", found, err)
			}
			locked := strings.HasPrefix(name, "Object Lock") || name == "all at once"
			if keeps, err := s.KeepsDeleted(t.Context()); err != nil || keeps && !locked {
				t.Errorf("KeepsDeleted returned %v, %v", keeps, err)
			}
			sizes := []int{0, 7}
			if name == "all at once" || name == "throttling" {
				sizes = append(sizes, len(data))
			}
			for _, size := range sizes {
				if err := s.Upload(t.Context(), "backup", bytes.NewReader(data[:size]), int64(size)); err != nil {
					t.Fatal(err)
				}
				if got := content(t, compose.Direct(s, s.retries), "backup"); !bytes.Equal(got, data[:size]) {
					t.Errorf("read %d bytes that differ from the %d uploaded", len(got), size)
				}
			}
			if name == "server errors" { // the importer retries those
				server.SetRules()
			}
			for range 4 {
				object, err := s.OpenObject(t.Context(), "backup")
				if err != nil {
					t.Fatal(err)
				}
				got := make([]byte, 3)
				if _, err := object.ReadAt(got, 2); err != nil || string(got) != "234" {
					t.Errorf("read %q, %v", got, err)
				}
			}
		})
	}
}

func TestProbeUnderThrottling(t *testing.T) {
	s, server := provider{options: Options{Prefix: "p"}}.start(t)
	for _, period := range []int{3, 5, 12} {
		server.SetRules(fakes3.Every(period, fakes3.SlowDown), fakes3.PrefixPolicy("p"))
		found, err := probe.Probe(t.Context(), s, probe.Options{Retry: &s.retries})
		if err != nil || !found.Links || len(found.Enforced) != 3 || len(found.Warnings) > 0 {
			t.Errorf("1 request in %d: %+v, %v", period, found, err)
		}
	}
}

func TestRejectedFeaturesAreNotRetried(t *testing.T) {
	unknown := fakes3.Refusal{Status: http.StatusNotImplemented, Code: "NotImplemented"}
	s, _ := provider{rules: []fakes3.Rule{fakes3.NoCRC32C, fakes3.Refuse(unknown, fakes3.CopyObject, fakes3.GetSetting)}}.start(t)
	s.retries.Observe = func(e retry.Event) { t.Errorf("retried: %v", e.Err) }
	found, err := probe.Probe(t.Context(), s, probe.Options{Retry: &s.retries})
	if err != nil || found.ServerCopy || found.Checksum != blobstore.ChecksumSHA256 {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestFailedUploadLeavesNoParts(t *testing.T) {
	s, server := provider{rules: []fakes3.Rule{fakes3.Refuse(fakes3.AccessDenied, fakes3.UploadPart)}}.start(t)
	err := s.Upload(t.Context(), "backup", bytes.NewReader(make([]byte, uploadPartSize+1)), uploadPartSize+1)
	if !errors.Is(err, blobstore.ErrForbidden) || server.OpenUploads() > 0 {
		t.Errorf("%v, with %d open uploads", err, server.OpenUploads())
	}
}

func TestFailuresNameTheirCause(t *testing.T) {
	missingKey := fakes3.Refusal{Status: http.StatusNotFound, Code: "KMS.NotFoundException", Message: "no such KMS key"}
	hiding := fakes3.Refusal{Status: http.StatusForbidden, Code: "NoSuchKey", Message: "not for you"}
	for _, o := range []Options{{}, {Prefix: "p", HealthKey: "k"}} {
		for _, refusal := range []fakes3.Refusal{fakes3.ExpiredToken, fakes3.DownloadCap, fakes3.DisabledKey, missingKey, hiding} {
			s, server := provider{options: o}.start(t)
			if err := s.Put(t.Context(), "k", []byte("x")); err != nil {
				t.Fatal(err)
			}
			server.SetRules(fakes3.Refuse(refusal))
			errs := calls(t.Context(), s)
			_, errs["open"] = s.OpenObject(t.Context(), "k")
			if refusal == hiding {
				delete(errs, "put") // see retryFolderRace
			}
			for op, err := range errs {
				if blobstore.KindOf(err) != blobstore.KindForbidden || !strings.Contains(err.Error(), refusal.Message) {
					t.Errorf("%s: %s: got %v", refusal.Message, op, err)
				}
			}
		}
	}
}

func TestDeniedReadIsNoMissingObject(t *testing.T) {
	s, server := provider{options: Options{Prefix: "p"}}.start(t)
	if err := s.Put(t.Context(), "k", []byte("x")); err != nil {
		t.Fatal(err)
	}
	capped := fakes3.Refuse(fakes3.DownloadCap, fakes3.GetObject, fakes3.HeadObject)
	for want, rules := range map[blobstore.Kind][]fakes3.Rule{
		blobstore.KindForbidden: {capped},
		blobstore.KindThrottled: {capped, fakes3.Refuse(fakes3.SlowDown, fakes3.ListObjects)},
	} {
		server.SetRules(rules...)
		_, statErr := s.Stat(t.Context(), "k")
		if _, err := s.Get(t.Context(), "k", 0, -1); blobstore.KindOf(err) != want || blobstore.KindOf(statErr) != want {
			t.Errorf("got %v and %v, want %s", err, statErr, want)
		}
	}
}

func TestObjectThatAppearsAfterADenialIsRead(t *testing.T) {
	s, server := provider{options: Options{Prefix: "p"}}.start(t)
	if err := s.Put(t.Context(), "k", []byte("x")); err != nil {
		t.Fatal(err)
	}
	server.SetRules(fakes3.Every(100, fakes3.AccessDenied))
	if got := content(t, s, "k"); string(got) != "x" {
		t.Errorf("got %q", got)
	}
}

func TestDeniedWritesNameTheEncryptionSettings(t *testing.T) {
	for _, e := range []Encryption{{}, {Kind: SSES3}} {
		s, server := provider{options: Options{Encryption: e}}.start(t)
		if err := s.Put(t.Context(), "k", nil); err != nil {
			t.Fatal(err)
		}
		server.SetRules(fakes3.Encryption("aws:kms", testKMSKey))
		_, firstErr := s.PutIfAbsent(t.Context(), "l", nil)
		for _, err := range []error{firstErr, s.Put(t.Context(), "l", nil), s.Copy(t.Context(), "k", "l"),
			s.Upload(t.Context(), "l", nil, uploadPartSize+1)} {
			if !errors.Is(err, blobstore.ErrForbidden) || !strings.Contains(err.Error(), "s3.sse_kms_key_id") {
				t.Errorf("%+v: got %v", e, err)
			}
		}
	}
}

func TestHealthCheckNeedsNoListing(t *testing.T) {
	s, server := provider{options: Options{Prefix: "p", HealthKey: "health"}, rules: []fakes3.Rule{fakes3.PrefixPolicy("p")}}.start(t)
	if err := s.Put(t.Context(), "health", []byte("x")); err != nil {
		t.Fatal(err)
	}
	server.TakeRequests()
	_, err := s.Capacity(t.Context())
	if got := server.TakeRequests(); err != nil || len(got) > 0 {
		t.Errorf("the capacity of a bucket without a quota: %v, after the requests %v", err, got)
	}
	if s.Warnings(t.Context()); slices.Contains(server.TakeRequests(), fakes3.ListObjects) {
		t.Error("reading the settings lists objects")
	}
}

func TestNamesAndEncryptionSettings(t *testing.T) {
	for _, c := range []struct {
		options Options
		want    string // in the error
	}{
		{Options{Bucket: "vm_images", PathStyle: StyleVirtual}, ""},
		{Options{Bucket: ":images", Prefix: "Team A/v1=x"}, ""},
		{Options{Bucket: "tenant:images", PathStyle: StyleVirtual}, "set style"},
		{Options{Bucket: "VM-Images", PathStyle: StyleVirtual}, "set style"},
		{Options{Bucket: strings.Repeat("a", 64), Endpoint: "https://s3.amazonaws.com"}, "on AWS"},
		{Options{Bucket: strings.Repeat("a", 256)}, "3 to 255"},
		{Options{Bucket: "s3://images"}, "3 to 255"},
		{Options{Bucket: "a:b:images"}, "3 to 255"},
		{Options{Bucket: "..."}, "3 to 255"},
		{Options{Bucket: "images", Prefix: "a/../b"}, "as a segment"},
		{Options{Bucket: "images", Prefix: "/a"}, "slash"},
		{Options{Bucket: "images", Prefix: "a\n"}, "control"},
		{Options{Bucket: "images", Prefix: "\xff"}, "UTF-8"},
		{Options{Bucket: "images", Encryption: Encryption{Kind: "kms"}}, "aws:kms"},
		{Options{Bucket: "images", Encryption: Encryption{Kind: SSES3, KMSKeyID: "k"}}, "remove the key"},
		{Options{Bucket: "images", Encryption: Encryption{KMSKeyID: "k\n"}}, "without spaces"},
	} {
		o := c.options
		o.Credentials = valid().Credentials
		if o.Endpoint == "" {
			o.Endpoint = valid().Endpoint
		}
		err := o.Validate()
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.options, err, c.want)
		}
	}
}

func TestOnlyHostNamesBecomeVirtualHosts(t *testing.T) {
	for bucket, want := range map[string]minio.BucketLookupType{
		"images": minio.BucketLookupAuto, "vm_images": minio.BucketLookupPath, "VM-Images": minio.BucketLookupPath,
	} {
		if got := (Options{Bucket: bucket, PathStyle: StyleAuto}).lookup(); got != want {
			t.Errorf("%s: got %v, want %v", bucket, got, want)
		}
	}
}
