package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// mockRoles serves STS and instance metadata on loopback. It clears the variables that name other services.
func mockRoles(t *testing.T) (url string, down *atomic.Bool) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	down = new(atomic.Bool)
	expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case down.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.PostFormValue("RoleArn") == "arn:role":
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
				<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>%s</AccessKeyId>
				<SecretAccessKey>s</SecretAccessKey><SessionToken>session</SessionToken><Expiration>%s</Expiration>
				</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
				r.PostFormValue("WebIdentityToken"), expires)
		case path == credentials.TokenPath:
			fmt.Fprint(w, "imds-token")
		case path != "/task" && r.Header.Get(credentials.TokenRequestHeader) != "imds-token":
			w.WriteHeader(http.StatusUnauthorized)
		case path == credentials.DefaultIAMSecurityCredsPath:
			fmt.Fprint(w, "instance")
		default:
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"session","Expiration":%q}`,
				filepath.Base(path), expires)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, down
}

func TestCredentialSources(t *testing.T) {
	roles, _ := mockRoles(t)
	var signed atomic.Value
	s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		signed.Store(r.Header.Get("X-Amz-Security-Token") + " " + r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusNoContent)
	})
	s.o.Insecure = true
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o440); err != nil {
			t.Fatal(err)
		}
		return path
	}
	expectKey := func(key string) {
		t.Helper()
		err := s.Delete(t.Context(), "k")
		if err != nil || !strings.HasPrefix(signed.Load().(string), "session AWS4-HMAC-SHA256 Credential="+key+"/") {
			t.Errorf("%s: signed %q, %v", key, signed.Load(), err)
		}
	}
	use := func(c Credentials) {
		t.Helper()
		if err := s.SetCredentials(c); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("TEST_KEY", "variable\n")
	t.Setenv("TEST_TOKEN", "session")
	for key, c := range map[string]Credentials{
		"windows":  {File: file("\uFEFF[default]\r\naws_access_key_id=windows\r\nsecret_access_key=s\r\nsession_token=session\r\n")},
		"variable": {AccessKeyEnv: "TEST_KEY", SecretKeyEnv: "TEST_KEY", TokenEnv: "TEST_TOKEN"},
		"jwt":      {WebIdentityTokenFile: file("jwt\n"), RoleARN: "arn:role", STSEndpoint: roles},
		"instance": {InstanceRoleEndpoint: roles + "/"},
	} {
		use(c)
		expectKey(key)
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/task")
	use(Credentials{InstanceRoleEndpoint: roles})
	for want, c := range map[string]Credentials{
		"exactly one":                  {},
		"line 1: expected":             {File: file("key:secret")},
		"sts_endpoint":                 {WebIdentityTokenFile: file("jwt")},
		"instance_role_endpoint":       {InstanceRoleEndpoint: "true"},
		"need web_identity_token_file": {AccessKey: "a", SecretKey: "s", RoleARN: "arn:role"},
		"TEST_UNSET is not set":        {AccessKeyEnv: "TEST_KEY", SecretKeyEnv: "TEST_KEY", TokenEnv: "TEST_UNSET"},
	} {
		if err := s.SetCredentials(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	expectKey("task")

	other, _ := mockRoles(t)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", other+"/task")
	use(Credentials{InstanceRoleEndpoint: roles})
	if err := s.Delete(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), "not the configured endpoint") {
		t.Errorf("a variable that names another service: %v", err)
	}
}

func TestRoleKeysOutliveFailedRenewal(t *testing.T) {
	roles, down := mockRoles(t)
	provider, err := Credentials{InstanceRoleEndpoint: roles}.instanceRole()
	if err != nil {
		t.Fatal(err)
	}
	role, clock := provider.(*roleProvider), time.Now()
	role.now = func() time.Time { return clock }
	role.source.(*credentials.IAM).CurrentTime = role.now
	if _, err := role.Retrieve(); err != nil || role.IsExpired() {
		t.Fatalf("fresh keys: %v", err)
	}
	down.Store(true)
	if clock = clock.Add(50 * time.Minute); !role.IsExpired() {
		t.Error("no renewal after 50 of 60 minutes")
	}
	if keys, err := role.Retrieve(); err != nil || keys.AccessKeyID != "instance" || role.IsExpired() {
		t.Errorf("valid keys were dropped: %v", err)
	}
	clock = clock.Add(11 * time.Minute)
	if _, err := role.Retrieve(); err == nil {
		t.Error("expired keys are still in use")
	}
}
