package config

import (
	"strings"
	"testing"
)

func TestSecretsInPlaceOfTheirNamesAreNotPrinted(t *testing.T) {
	const secret = "Aa1Bb2Cc3Dd4Ee5Ff6Gg7Hh8"
	o := Defaults()
	o.TLS.KeyFile, o.Cluster.TokenFile, o.Encryption.KeyFile = secret, secret, secret
	o.Backups.S3 = &S3{CredentialsFile: secret, SecretKeyEnv: secret, AccessKeyEnv: "A_LONG_VARIABLE_THAT_IS_NOT_SET_HERE"}
	o.Imports.Accounts = map[string]Account{"a": {S3: &S3{WebIdentityTokenFile: secret}}}
	text := o.Validate().Error()
	for _, key := range []string{"tls.key_file", "cluster.token_file", "encryption.key_file", "backups.s3.credentials_file",
		"backups.s3.secret_key_env", "imports.accounts.a.s3.web_identity_token_file"} {
		if !strings.Contains(text, key+": no such") {
			t.Errorf("%s is not reported in: %s", key, text)
		}
	}
	if strings.Contains(text, secret) || strings.Contains(text, "access_key_env") {
		t.Error(text)
	}
}
