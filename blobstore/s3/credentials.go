package s3

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"loggia/internal/textinput"
)

// Credentials says where the keys come from: exactly one source.
type Credentials struct {
	// Static keys. SessionToken may be empty.
	AccessKey, SecretKey, SessionToken string

	// Names of environment variables, read when the store is opened. TokenEnv may be empty.
	AccessKeyEnv, SecretKeyEnv, TokenEnv string

	// File is in the format of ~/.aws/credentials, with optional "aws_" prefixes. Profile defaults to "default". Only
	// the owner and group may have access. The file is reread when it changes, so keys can be rotated without a
	// restart.
	File    string
	Profile string

	// WebIdentityTokenFile holds an OIDC token that STSEndpoint exchanges for temporary keys. RoleARN may be empty.
	WebIdentityTokenFile, RoleARN, STSEndpoint string

	// InstanceRoleEndpoint is the origin of the EC2 metadata service or of a container credentials agent.
	InstanceRoleEndpoint string
}

// String keeps secrets out of logs.
func (c Credentials) String() string {
	switch {
	case c.File != "":
		return "file " + c.File
	case c.AccessKeyEnv != "":
		return "environment " + c.AccessKeyEnv
	case c.WebIdentityTokenFile != "":
		return "web identity " + c.WebIdentityTokenFile
	case c.InstanceRoleEndpoint != "":
		return "instance role"
	}
	return "static (hidden)"
}

// GoString keeps secrets out of %#v too.
func (c Credentials) GoString() string { return "s3.Credentials{" + c.String() + "}" }

// Validate checks that exactly one source is set.
func (c Credentials) Validate() error {
	static := c.AccessKey != "" || c.SecretKey != ""
	env := c.AccessKeyEnv != "" || c.SecretKeyEnv != ""
	n := 0
	for _, given := range []bool{static, env, c.File != "", c.WebIdentityTokenFile != "", c.InstanceRoleEndpoint != ""} {
		if given {
			n++
		}
	}
	switch {
	case n != 1:
		return errors.New("s3: credentials: set exactly one of credentials_file, access_key, access_key_env, " +
			"web_identity_token_file and instance_role_endpoint")
	case c.TokenEnv != "" && !env:
		return errors.New("s3: credentials: session_token_env needs access_key_env and secret_key_env")
	case c.Profile != "" && c.File == "":
		return errors.New("s3: credentials: profile needs credentials_file")
	case static && (c.AccessKey == "" || c.SecretKey == ""):
		return errors.New("s3: credentials: both the access key and the secret key are needed")
	case env && (c.AccessKeyEnv == "" || c.SecretKeyEnv == ""):
		return errors.New("s3: credentials: set both access_key_env and secret_key_env")
	}
	return nil
}

// open returns the provider for minio-go. It reads the credentials once, to detect a bad file at startup.
func (c Credentials) open(transport http.RoundTripper) (credentials.Provider, error) {
	switch {
	case c.WebIdentityTokenFile != "":
		return c.webIdentity(transport)
	case c.InstanceRoleEndpoint != "":
		return c.instanceRole()
	case c.File != "":
		p := &fileProvider{path: c.File, profile: c.Profile}
		if _, err := p.Retrieve(); err != nil {
			return nil, err
		}
		return p, nil
	case c.AccessKeyEnv != "":
		v := value{accessKey: textinput.Trim(os.Getenv(c.AccessKeyEnv)), secretKey: textinput.Trim(os.Getenv(c.SecretKeyEnv))}
		if c.TokenEnv != "" {
			v.token = textinput.Trim(os.Getenv(c.TokenEnv))
			if v.token == "" {
				return nil, fmt.Errorf("s3: credentials: %s is not set", c.TokenEnv)
			}
		}
		if v.accessKey == "" || v.secretKey == "" {
			return nil, fmt.Errorf("s3: credentials: %s or %s is not set", c.AccessKeyEnv, c.SecretKeyEnv)
		}
		return &credentials.Static{Value: v.signingKeys()}, nil
	}
	return &credentials.Static{Value: value{c.AccessKey, c.SecretKey, c.SessionToken}.signingKeys()}, nil
}

type value struct{ accessKey, secretKey, token string }

func (v value) signingKeys() credentials.Value {
	return credentials.Value{
		AccessKeyID:     v.accessKey,
		SecretAccessKey: v.secretKey,
		SessionToken:    v.token,
		SignerType:      credentials.SignatureV4,
	}
}

// fileProvider is a credentials.Provider that stats the file before every request. If the file is invalid, for example
// while it is being replaced, the last valid keys stay in use.
type fileProvider struct {
	path, profile string

	mu   sync.Mutex
	seen stamp // the stamp of the file when it was last read, whether it was valid or not
	good *value
}

// stamp holds the file attributes that are compared to detect a change.
type stamp struct {
	mod  time.Time
	size int64
	mode fs.FileMode
}

// maxCredentials bounds the file, in bytes.
const maxCredentials = 64 << 10

// IsExpired implements credentials.Provider.
func (p *fileProvider) IsExpired() bool {
	st, err := os.Stat(p.path)
	p.mu.Lock()
	defer p.mu.Unlock()
	return err == nil && stampOf(st) != p.seen
}

func stampOf(st fs.FileInfo) stamp {
	return stamp{mod: st.ModTime(), size: st.Size(), mode: st.Mode()}
}

// RetrieveWithCredContext implements credentials.Provider.
func (p *fileProvider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return p.Retrieve()
}

// Retrieve implements credentials.Provider.
func (p *fileProvider) Retrieve() (credentials.Value, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v, st, err := readCredentials(p.path, p.profile)
	if st != nil {
		p.seen = stampOf(st)
	}
	switch {
	case err == nil:
		p.good = &v
	case p.good == nil:
		return credentials.Value{}, fmt.Errorf("s3: credentials: %w", err)
	}
	return p.good.signingKeys(), nil
}

func readCredentials(path, profile string) (value, fs.FileInfo, error) {
	f, err := os.Open(path)
	if err != nil {
		return value{}, nil, err
	}
	defer f.Close() // read only
	st, err := f.Stat()
	if err != nil {
		return value{}, nil, err
	}
	if !st.Mode().IsRegular() || st.Mode().Perm()&0o037 != 0 {
		return value{}, st, fmt.Errorf("%s has mode %v: it must be a regular file that only its owner can write "+
			"and only its owner and group can read (chmod 640, with the group of the user that runs Loggia)", path, st.Mode())
	}
	b, err := io.ReadAll(io.LimitReader(f, maxCredentials+1))
	if err != nil {
		return value{}, st, err
	}
	v, err := parseCredentials(b, profile)
	if err != nil {
		return value{}, st, fmt.Errorf("%s: %w", path, err)
	}
	return v, st, nil
}

// parseCredentials parses "name = value" lines in "[profile]" sections. Lines before the first section apply to every
// profile. Errors never quote the content.
func parseCredentials(b []byte, profile string) (value, error) {
	if len(b) > maxCredentials {
		return value{}, fmt.Errorf("longer than %d bytes", maxCredentials)
	}
	if profile == "" {
		profile = "default"
	}

	var v value
	section := profile
	lines := bufio.NewScanner(bytes.NewReader(textinput.Normalize(b)))
	lines.Buffer(nil, maxCredentials+1)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if line[0] == '[' && line[len(line)-1] == ']' {
			section = strings.TrimSpace(line[1 : len(line)-1])
			continue
		}
		name, text, ok := strings.Cut(line, "=")
		if !ok {
			return value{}, fmt.Errorf(`line %d: expected "[profile]" or a setting such as "aws_access_key_id = KEY"`, n)
		}
		if section == profile {
			v.set(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(name)), "aws_"), strings.TrimSpace(text))
		}
	}

	if v.accessKey == "" || v.secretKey == "" {
		return value{}, fmt.Errorf("profile %q must set aws_access_key_id and aws_secret_access_key", profile)
	}
	return v, lines.Err()
}

func (v *value) set(name, text string) {
	switch name {
	case "access_key_id":
		v.accessKey = text
	case "secret_access_key":
		v.secretKey = text
	case "session_token":
		v.token = text
	}
}

// SetCredentials replaces the store's credentials for all later requests. On error the old ones stay in use.
func (s *Store) SetCredentials(c Credentials) error {
	if err := errors.Join(c.Validate(), c.validateRole(s.o.Insecure)); err != nil {
		return err
	}
	provider, err := c.open(s.transport)
	if err != nil {
		return err
	}
	s.keys.current.Store(credentials.New(provider))
	return nil
}

// replaceableProvider delegates to credentials that can be replaced while requests run.
type replaceableProvider struct {
	current atomic.Pointer[credentials.Credentials]
}

// IsExpired implements credentials.Provider. Caching is left to the current credentials.
func (p *replaceableProvider) IsExpired() bool { return true }

// Retrieve implements credentials.Provider.
func (p *replaceableProvider) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(nil)
}

// RetrieveWithCredContext implements credentials.Provider.
func (p *replaceableProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	return p.current.Load().GetWithContext(cc)
}
