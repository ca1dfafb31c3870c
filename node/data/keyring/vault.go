package keyring

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	vault "github.com/hashicorp/vault/api"

	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/httpclient"
	"loggia/internal/outgoing"
	"loggia/internal/textinput"
	"loggia/node/config"
)

// transit wraps data keys with Vault's transit engine.
type transit struct {
	config config.Vault
	client *vault.Client
}

func newTransit(c config.Vault) (*transit, error) {
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.CAFile != "" {
		pem, err := textinput.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("encryption.vault.ca_file: %w", err)
		}
		tlsConfig.RootCAs = x509.NewCertPool()
		if !tlsConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("encryption.vault.ca_file: %s contains no PEM certificate", c.CAFile)
		}
	}

	proxy, err := outgoing.ParseProxy(c.Proxy, nil)
	if err != nil {
		return nil, fmt.Errorf("encryption.vault: %w", err)
	}

	// Not vault.DefaultConfig: it lets the environment change the address or turn off TLS verification.
	options := &vault.Config{
		Address:    c.Address,
		MaxRetries: 1,
		HttpClient: &http.Client{
			Transport: httpclient.Unpooled(httpclient.Options{Proxy: proxy, TLS: tlsConfig}),
			// The Vault client follows a standby's redirect itself.
			CheckRedirect: httpclient.NoRedirects,
		},
	}
	client, err := vault.NewClient(options)
	if err != nil {
		return nil, fmt.Errorf("encryption.vault: %w", err)
	}

	client.ClearNamespace()
	if c.Namespace != "" {
		client.SetNamespace(c.Namespace)
	}
	return &transit{c, client}, nil
}

func (t *transit) loadToken() error {
	token, err := textinput.ReadFile(t.config.TokenFile)
	if err != nil {
		return failure.Wrap(errors.New("encryption.vault.token_file cannot be read"), err)
	}
	t.client.SetToken(strings.TrimSpace(string(token)))
	return nil
}

// call sends an operation for a key: a write, or a read if body is nil. It returns one member of the response.
func (t *transit) call(ctx context.Context, operation string, domain gallery.Domain, name string, body map[string]any,
	member string) (string, error) {
	err := t.loadToken()
	if err != nil {
		return "", err
	}

	name = strings.ReplaceAll(t.config.KeyPrefix, "{tenant}", string(domain.Tenant())) + name
	endpoint := path.Join(cmp.Or(t.config.Mount, "transit"), operation, name)
	var response *vault.Secret
	if body == nil {
		response, err = t.client.Logical().ReadWithContext(ctx, endpoint)
	} else {
		response, err = t.client.Logical().WriteWithContext(ctx, endpoint, body)
	}

	if refused, ok := errors.AsType[*vault.ResponseError](err); ok {
		reason := strings.Join(strings.Fields(strings.Join(refused.Errors, "; ")), " ")
		err = failure.New(fmt.Errorf("status %d from Vault", refused.StatusCode), fmt.Sprintf("%s: %.200s", endpoint, reason))
		if retryable(refused.StatusCode) {
			err = outageError{err}
		}
		return "", err
	}
	if err != nil {
		err = failure.Wrap(errors.New("the request to Vault failed"), fmt.Errorf("%s: %w", endpoint, err))
		if !errors.As(err, new(*tls.CertificateVerificationError)) {
			err = outageError{err}
		}
		return "", err
	}

	if response == nil {
		return "", failure.New(fmt.Errorf("no such key %q; create it in Vault", name), endpoint)
	}
	value, _ := response.Data[member].(string)
	if value == "" {
		return "", failure.New(fmt.Errorf("the response of Vault has no %s; check encryption.vault.mount", member), endpoint)
	}
	return value, nil
}

func (t *transit) wrap(ctx context.Context, domain gallery.Domain, name string, secret []byte) (string, error) {
	// Check first that the key exists. If the token permits it, Vault creates a missing key on encryption, which would
	// undo a revocation or hide a typing error in the name.
	if _, err := t.call(ctx, "keys", domain, name, nil, "name"); err != nil {
		return "", err
	}
	return t.call(ctx, "encrypt", domain, name, map[string]any{"plaintext": secret}, "ciphertext")
}

func (t *transit) unwrap(ctx context.Context, domain gallery.Domain, w gallery.WrappedKey) ([]byte, error) {
	encoded, err := t.call(ctx, "decrypt", domain, w.KeyName, map[string]any{"ciphertext": w.Ciphertext}, "plaintext")
	if err != nil {
		return nil, err
	}
	return base64.StdEncoding.DecodeString(encoded)
}

// outageError is a failure of the provider that says nothing about the key.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

func isOutage(err error) bool { return errors.As(err, new(outageError)) }

// retryable reports whether a status comes from a Vault that is sealed, overloaded, failing over or behind its leader.
func retryable(status int) bool {
	return status >= 500 || status == http.StatusTooManyRequests || status == http.StatusPreconditionFailed
}
