package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"loggia/internal/httpclient"
	"loggia/internal/textinput"
)

const (
	roleTimeout    = 10 * time.Second // per request for temporary keys
	roleRetryDelay = 30 * time.Second // after a failed renewal, while the old keys are valid
)

// validateRole checks the settings for temporary keys. Neither endpoint has a default, so a node never contacts
// a metadata or token service that its configuration does not name.
func (c Credentials) validateRole(insecure bool) error {
	switch {
	case c.InstanceRoleEndpoint != "":
		if !isOrigin(c.InstanceRoleEndpoint, true) {
			return errors.New("s3: instance_role_endpoint: must be http://HOST[:PORT] or https://HOST[:PORT]")
		}
	case c.WebIdentityTokenFile != "":
		if !isOrigin(c.STSEndpoint, insecure) {
			return errors.New("s3: sts_endpoint: web identity needs https://HOST[:PORT] (http only with insecure)")
		}
	}
	if c.WebIdentityTokenFile == "" && (c.RoleARN != "" || c.STSEndpoint != "") {
		return errors.New("s3: role_arn and sts_endpoint need web_identity_token_file")
	}
	return nil
}

func isOrigin(text string, allowHTTP bool) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || allowHTTP && u.Scheme == "http") && u.Hostname() != "" &&
		u.User == nil && u.RawQuery == "" && strings.Trim(u.Path, "/") == ""
}

// webIdentity exchanges a token file for keys. Kubernetes rotates the file, so every renewal reads it again.
func (c Credentials) webIdentity(transport http.RoundTripper) (credentials.Provider, error) {
	read := func() (*credentials.WebIdentityToken, error) {
		token, err := textinput.ReadFile(c.WebIdentityTokenFile)
		if err != nil {
			return nil, fmt.Errorf("s3: web_identity_token_file: %w", err)
		}
		return &credentials.WebIdentityToken{Token: strings.TrimSpace(string(token))}, nil
	}
	if _, err := read(); err != nil {
		return nil, err
	}
	return &roleProvider{
		name: c.String(),
		now:  time.Now,
		source: &credentials.STSWebIdentity{
			Client:              roleClient(c.STSEndpoint, transport),
			STSEndpoint:         c.STSEndpoint,
			RoleARN:             c.RoleARN,
			GetWebIDTokenExpiry: read,
		},
	}, nil
}

// instanceRole gets keys from the EC2 metadata service or a container agent, never through a proxy.
func (c Credentials) instanceRole() (credentials.Provider, error) {
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" { // minio-go would send that token to the metadata service
		return nil, errors.New("s3: instance_role_endpoint conflicts with the variable AWS_WEB_IDENTITY_TOKEN_FILE: " +
			"unset it, or use web_identity_token_file")
	}
	origin := strings.TrimRight(c.InstanceRoleEndpoint, "/")
	endpoint := cmp.Or(os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"), origin)
	if path := os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); path != "" {
		endpoint = origin + path
	}
	return &roleProvider{
		name: c.String(),
		now:  time.Now,
		source: &credentials.IAM{
			Client:   roleClient(origin, httpclient.Unpooled(httpclient.Options{})),
			Endpoint: endpoint,
		},
	}, nil
}

func roleClient(origin string, next http.RoundTripper) *http.Client {
	return &http.Client{Timeout: roleTimeout, Transport: singleOrigin{strings.TrimRight(origin, "/"), next}}
}

// singleOrigin refuses other origins, which redirects and AWS environment variables could introduce.
type singleOrigin struct {
	origin string
	next   http.RoundTripper
}

func (t singleOrigin) RoundTrip(req *http.Request) (*http.Response, error) {
	if origin := req.URL.Scheme + "://" + req.URL.Host; !strings.EqualFold(origin, t.origin) {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, fmt.Errorf("%s is not the configured endpoint %s", origin, t.origin)
	}
	return t.next.RoundTrip(req)
}

// roleProvider keeps temporary keys in use until they expire if their early renewal fails.
// credentials.Credentials serializes the calls.
type roleProvider struct {
	name   string
	source credentials.Provider
	now    func() time.Time

	keys    credentials.Value
	retryAt time.Time // zero unless the last renewal failed
}

// IsExpired implements credentials.Provider.
func (p *roleProvider) IsExpired() bool {
	switch now := p.now(); {
	case !now.Before(p.keys.Expiration):
		return true
	case !p.retryAt.IsZero():
		return !now.Before(p.retryAt)
	}
	return p.source.IsExpired()
}

// Retrieve implements credentials.Provider.
func (p *roleProvider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider.
func (p *roleProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := p.source.RetrieveWithCredContext(cc)
	if err == nil && (keys.AccessKeyID == "" || keys.SecretAccessKey == "") {
		err = errors.New("the response contains no keys")
	}
	switch {
	case err == nil:
		p.keys = keys
		p.retryAt = time.Time{}
	case p.now().Before(p.keys.Expiration):
		p.retryAt = p.now().Add(roleRetryDelay)
	default:
		return credentials.Value{}, fmt.Errorf("get credentials by %s: %w", p.name, err)
	}
	return p.keys, nil
}
