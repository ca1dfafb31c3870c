package rescuecmd

import (
	"testing"

	"loggia/node/config"
)

func TestTheShellsCABundleAppliesOnlyToTLS(t *testing.T) {
	t.Setenv("AWS_CA_BUNDLE", "shell.pem")
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	for _, c := range []struct{ endpoint, flag, want string }{
		{"http://127.0.0.1:9000", "", ""},
		{"http://127.0.0.1:9000", "flag.pem", "flag.pem"}, // which the store then refuses
		{"https://127.0.0.1:9000", "", "shell.pem"},
		{"https://127.0.0.1:9000", "flag.pem", "flag.pem"},
	} {
		f := storeFlags{s3: config.S3{Endpoint: c.endpoint, CAFile: c.flag}}
		if store, err := f.parseStore("s3://bucket"); err != nil || store.S3.CAFile != c.want {
			t.Errorf("%+v: got the CA file %q and error %v", c, store.S3.CAFile, err)
		}
	}
}
