package root

import (
	"errors"
	"os"
	"strings"
	"testing"

	"loggia/cmd/loggia/workflow/exit"
)

func TestInit(t *testing.T) {
	isolateUser(t)
	t.Chdir(t.TempDir())
	const base = "init --dir a#b:c --region west "
	for flags, want := range map[string]string{
		"--region West":                                    "--region",
		"--advertise 0.0.0.0":                              "--advertise",
		"--advertise 127.0.0.1:70000":                      "65535",
		"--gossip-port 7443":                               "--gossip-port",
		"--join 127.0.0.2":                                 "join-token",
		"--join 127.0.0.2 --token broken":                  "token",
		"--join 192.0.2.1 --token x --advertise 127.0.0.1": "can reach this node",
		"--token x":                                        "--join",
		"--s3-bucket images":                               "--s3-endpoint",
	} {
		expectRun(t, base+flags, exit.Usage, want)
	}
	if entries, _ := os.ReadDir("."); len(entries) > 0 {
		t.Errorf("a refused command left %v", entries)
	}
	expectRun(t, base+"--advertise 2001:db8::1 --host a.example,b.example --zone 1", exit.OK, "[2001:db8::1]:7443")
	expectRun(t, base, exit.Conflict, "--force")
	expectRun(t, "config validate a#b:c/loggia.yaml", exit.OK, "valid")
	if err := os.WriteFile("keys", []byte("[default]\naws_access_key_id=a\naws_secret_access_key=b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const bucket = "--force --s3-endpoint https://s3.example --s3-bucket images --s3-credentials-file keys"
	expectRun(t, base+bucket, exit.OK, "Wrote")
	expectRun(t, base+bucket+" --s3-endpoint http://s3.example", exit.Usage, "pass --s3-insecure")
	expectRun(t, base+bucket+" --s3-endpoint http://s3.example --s3-insecure", exit.OK, "Wrote")
	expectRun(t, base+bucket+" --s3-insecure", exit.Usage, "--s3-ca-file")
	expectRun(t, base+bucket+" --s3-endpoint https://s3.example/path", exit.Usage, "--s3-endpoint: ")
	if err := errors.Join(os.WriteFile("public", nil, 0o600), os.Chmod("public", 0o666)); err != nil {
		t.Fatal(err)
	}
	expectRun(t, base+bucket+" --s3-credentials-file public", exit.Usage, "--s3-credentials-file: ")
	expectRun(t, base+bucket+" --s3-bucket A", exit.Usage, "--s3-bucket: ")
	expectRun(t, base+bucket+" --s3-sse kms", exit.Usage, "--s3-sse: ")
	expectRun(t, base+bucket+" --s3-sse aws:kms --s3-sse-kms-key-id alias/a", exit.OK, "Wrote")
	written, err := os.ReadFile("a#b:c/loggia.yaml")
	if err != nil || !strings.HasSuffix(string(written), "sse: \"aws:kms\"\n      sse_kms_key_id: \"alias/a\"\n") {
		t.Errorf("wrote %s, %v", written, err)
	}
}
