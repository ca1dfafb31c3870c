package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"loggia/internal/httpclient"
	"loggia/internal/textinput"
)

// PathStyle is how the bucket is named in requests.
type PathStyle string

// The addressing styles. StyleAuto uses virtual hosts for AWS and Google, and paths for other services and for
// names that are not host names.
const (
	StyleAuto    PathStyle = "auto"
	StylePath    PathStyle = "path"
	StyleVirtual PathStyle = "virtual"
)

// Options describes one bucket. Optional fields are commented with their defaults.
type Options struct {
	Endpoint    string // https://host[:port]; http:// only with Insecure
	Bucket      string
	Credentials Credentials

	Prefix    string    // prepended to all keys; optional, with no leading or trailing slash
	Region    string    // default us-east-1; detected on AWS
	PathStyle PathStyle // default StyleAuto
	CAFile    string    // PEM; the system's authorities when empty
	Insecure  bool      // allows http://, which is open to eavesdropping and tampering

	Encryption Encryption // requested with every write; default none

	// HealthKey names a small object that normally exists. If it is set, the store reads that object to see whether the
	// bucket responds. Otherwise it sends a listing, which costs more.
	HealthKey string

	MaxRetries     int           // attempts inside minio-go; default 1, because package retry handles retries
	ConnectTimeout time.Duration // for TCP and for TLS; default 10 s each
	StallTimeout   time.Duration // without progress in a body; default 30 s
	AnswerTimeout  time.Duration // from the last byte sent to the response header; default 60 s
	MaxIdleConns   int           // default 64

	// Quota is the number of bytes that the store may hold; 0 means unknown. The store counts the bytes in use by
	// listing its objects.
	Quota int64
	// Changed, if set, reports whether another client may have changed the store since the previous call. While it is
	// false, the objects are counted once a day instead of every 5 minutes. Calls do not overlap.
	Changed func() bool

	// Proxy chooses the proxy for a request; nil means http.ProxyFromEnvironment.
	Proxy func(*http.Request) (*url.URL, error)
	// Dial, if set, opens the connections instead of TCP, as on a simulated network.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

func (o Options) withDefaults() Options {
	set := func(d *time.Duration, def time.Duration) {
		if *d == 0 {
			*d = def
		}
	}
	set(&o.ConnectTimeout, 10*time.Second)
	set(&o.StallTimeout, 30*time.Second)
	set(&o.AnswerTimeout, 60*time.Second)
	if o.Proxy == nil {
		o.Proxy = httpclient.EnvironmentProxy
	}
	if o.PathStyle == "" {
		o.PathStyle = StyleAuto
	}
	if o.MaxRetries == 0 {
		o.MaxRetries = 1
	}
	if o.MaxIdleConns == 0 {
		o.MaxIdleConns = 64
	}
	if !strings.Contains(o.Endpoint, "://") {
		o.Endpoint = "https://" + o.Endpoint
	}
	if u, err := url.Parse(o.Endpoint); err == nil && o.Region == "" && !isAmazon(u.Hostname()) {
		o.Region = "us-east-1"
	}
	return o
}

func isAmazon(host string) bool {
	return strings.HasSuffix(host, ".amazonaws.com") || strings.HasSuffix(host, ".amazonaws.com.cn")
}

// Validate reports all invalid options at once. It reads no files.
func (o Options) Validate() error {
	o = o.withDefaults()
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf("s3: "+format, args...)) }

	if err := o.checkEndpoint(); err != nil {
		bad("endpoint: %w", err)
	}
	if err := o.checkBucket(); err != nil {
		bad("bucket: %q: %w", o.Bucket, err)
	}
	if err := checkPrefix(o.Prefix); err != nil {
		bad("prefix: %w", err)
	}
	if err := o.Encryption.Validate(); err != nil {
		bad("%w", err)
	}

	switch o.PathStyle {
	case StyleAuto, StylePath, StyleVirtual:
	default:
		bad("path style: %q: must be auto, path or virtual", o.PathStyle)
	}

	if o.MaxRetries < 1 || o.MaxRetries > 3 {
		bad("max retries: %d: must be 1 to 3", o.MaxRetries)
	}
	if o.ConnectTimeout < 0 || o.StallTimeout < 0 || o.AnswerTimeout < 0 || o.MaxIdleConns < 0 || o.Quota < 0 {
		bad("timeouts, idle connections and quota must not be negative")
	}

	return errors.Join(append(errs, o.Credentials.Validate(), o.Credentials.validateRole(o.Insecure))...)
}

func (o Options) checkEndpoint() error {
	u, err := url.Parse(o.Endpoint)
	switch {
	case err != nil:
		return err
	case u.Scheme != "https" && u.Scheme != "http":
		return fmt.Errorf("%q is neither https nor http", u.Scheme)
	case u.Scheme == "http" && !o.Insecure:
		return errors.New("plain http needs insecure to be set")
	case u.Hostname() == "":
		return errors.New("no host")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "" || strings.Trim(u.Path, "/") != "":
		return errors.New("must contain only a scheme, host and port")
	case u.Scheme == "http" && o.CAFile != "":
		return errors.New("a CA file requires an https endpoint")
	}
	return nil
}

func (o Options) lookup() minio.BucketLookupType {
	switch {
	case o.PathStyle == StyleVirtual:
		return minio.BucketLookupDNS
	case o.PathStyle == StyleAuto && s3utils.CheckValidBucketNameStrict(o.Bucket) == nil:
		return minio.BucketLookupAuto
	}
	return minio.BucketLookupPath
}

// transport returns the HTTP transport and the trusted CAs in PEM (nil for the system roots).
//
// It uses HTTP/1.1 only: in HTTP/2 one slow stream delays the others, and no S3 service is faster with it. Bodies
// bypass the transport's buffers. Uploads write directly to the connection, and reads larger than the read buffer (a
// TLS record is 16 KiB) go directly to the caller.
func (o Options) transport() (transport *http.Transport, ca []byte, err error) {
	roots, ca, err := o.roots()
	if err != nil {
		return nil, nil, err
	}
	dial := httpclient.Dial(&net.Dialer{Timeout: o.ConnectTimeout, KeepAlive: 15 * time.Second})
	if o.Dial != nil {
		dial = func(ctx context.Context, _, address string) (net.Conn, error) { return o.Dial(ctx, address) }
	}
	// Some services close the connection after every response, so TLS sessions are cached.
	conf := &tls.Config{
		RootCAs:                     roots,
		MinVersion:                  tls.VersionTLS12,
		DynamicRecordSizingDisabled: true,
		ClientSessionCache:          tls.NewLRUClientSessionCache(o.MaxIdleConns),
	}
	transport = httpclient.Bulk(httpclient.Options{
		Proxy:            o.Proxy,
		Dial:             dial,
		TLS:              conf,
		HandshakeTimeout: o.ConnectTimeout,
		HeaderTimeout:    o.AnswerTimeout,
		MaxIdle:          o.MaxIdleConns,
		MaxIdlePerHost:   o.MaxIdleConns,
	})
	transport.ExpectContinueTimeout = time.Second
	return transport, ca, nil
}

// roots returns the CAs in CAFile, as a pool and in PEM. Both are nil if the system roots are used.
func (o Options) roots() (*x509.CertPool, []byte, error) {
	if o.CAFile == "" {
		return nil, nil, nil
	}
	file, err := os.ReadFile(o.CAFile)
	if err != nil {
		return nil, nil, fmt.Errorf("s3: CA file: %w", err)
	}
	ca := certificates(textinput.Normalize(file))
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(ca) {
		return nil, nil, fmt.Errorf("s3: CA file %s contains no certificate", o.CAFile)
	}
	return pool, ca, nil
}
