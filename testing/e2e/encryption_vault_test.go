//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/s3servers"
)

// transitPolicy is the policy in docs/operations/encryption.md.
const transitPolicy = `path "transit/keys/*" { capabilities = ["read"] }
path "transit/encrypt/*" { capabilities = ["update"] }
path "transit/decrypt/*" { capabilities = ["update"] }`

// startVault runs a Vault server with TLS. It returns the nodes' configuration and a function that writes as root.
func startVault(t *testing.T) (configuration string, write func(path, body string)) {
	bin := condaPrograms(t, "vault=1.21.4")
	dir, address := t.TempDir(), port(t)
	server := exec.CommandContext(t.Context(), filepath.Join(bin, "vault"), "server", "-dev", "-dev-tls",
		"-dev-tls-cert-dir="+dir, "-dev-no-store-token", "-dev-root-token-id=root", "-dev-listen-address="+address, "-log-level=error")
	server.Env, server.Stderr = []string{"HOME=" + dir}, os.Stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	ca, token := filepath.Join(dir, "vault-ca.pem"), filepath.Join(dir, "token")
	trusting := &cluster{vars: map[string]string{"LOGGIA_CACERT": ca}}
	write = func(path, body string) {
		eventually(t, "Vault to accept "+path, func() error {
			if _, err := os.Stat(filepath.Join(dir, "vault-key.pem")); err != nil {
				return err
			}
			request, _ := http.NewRequest("POST", "https://"+address+"/v1/"+path, strings.NewReader(body))
			request.Header.Set("X-Vault-Token", "root")
			response, err := trusting.web(t).Do(request)
			if err != nil {
				return err
			}
			if response.Body.Close(); response.StatusCode >= 300 {
				return fmt.Errorf("status %d", response.StatusCode)
			}
			return nil
		})
	}
	write("sys/mounts/transit", `{"type":"transit"}`)
	write("sys/policies/acl/loggia", fmt.Sprintf(`{"policy":%q}`, transitPolicy))
	write("auth/token/create", `{"id":"node-token","policies":["loggia"]}`)
	saveText(t, token, "node-token\n")
	return fmt.Sprintf("encryption: {cache_ttl: 1s, vault: {address: 'https://%s', ca_file: %s, token_file: %s, key_prefix: loggia-}}\n",
		address, ca, token), write
}

func TestEncryptionWithVault(t *testing.T) {
	t.Parallel()
	configuration, vault := startVault(t)
	s := startServersWith(t, []string{"a", "b", "c"}, map[string]string{"a": bucket(t, s3servers.VersityGW, "all")}, configuration)
	file := markedImage(t)
	s.fails(t, 8, []string{"loggia-prod", "no such key"}, "encryption-set", "create", "prod")
	vault("transit/keys/loggia-prod", "{}")
	s.ok(t, "publish", file, "g/i/1.0.0", "--encryption-set", "prod", "--regions", "a,b,c")
	pullEnds(t, s.user, 0, "g/i/1.0.0", file)
	if r := s.run(t, "pull", "g/i/1.0.0", "-o", file+".direct", "--links=always"); r.code == 9 {
		t.Errorf("a client was sent to the ciphertext: %s", r.err)
	}
	if markers, frames := s.scanStores(t); markers+frames > 0 {
		t.Errorf("the stores hold %d markers and %d unencrypted data frames", markers, frames)
	}

	vault("transit/keys/loggia-prod/rotate", "{}")
	vault("transit/keys/loggia-prod/config", `{"min_decryption_version":2}`)
	pullEnds(t, s.at("b"), 8, "g/i/1.0.0", "").failed(8, "encryption set", "vault")
	vault("transit/keys/loggia-prod/config", `{"min_decryption_version":1}`)
	if out := s.ok(t, "encryption-set", "rotate", "prod", "--auto-rotate"); strings.Count(out, "vault:v2") != 3 {
		t.Errorf("after the rotation:\n%s", out)
	}
	vault("transit/keys/loggia-prod/rotate", "{}")
	eventually(t, "the automatic rotation", func() error {
		if out := s.ok(t, "encryption-set", "show", "prod"); strings.Count(out, "vault:v3") != 3 {
			return fmt.Errorf("the set shows %s", out)
		}
		return nil
	})
	vault("transit/keys/loggia-prod/config", `{"min_decryption_version":3}`)
	s.fails(t, 8, []string{"loggia-typo"}, "encryption-set", "rotate", "prod", "--key", "typo")
	for _, region := range s.regions { // a failed rotation keeps the working key
		pullEnds(t, s.at(region), 0, "g/i/1.0.0", file)
	}
}
