package importer

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"loggia/api/azure/armid"
	"loggia/blobstore"
	"loggia/blobstore/s3"
	"loggia/gallery"
	"loggia/internal/diskspace"
	"loggia/internal/outgoing"
	"loggia/internal/textinput"
	"loggia/node/config"
)

// Web fetches from the origins and buckets that the configuration allows. It is safe for concurrent use.
type Web struct {
	current atomic.Pointer[sources]
	dial    func(context.Context, string) (net.Conn, error)
}

// sources are the clients for one state of the configuration.
type sources struct {
	client   *outgoing.Client
	accounts map[string]account
	max      int64
	space    *diskspace.Meter
	home     func() gallery.SubscriptionID // returns the owner of accounts that name no subscription
}

// account is a configured storage account.
type account struct {
	subscription gallery.SubscriptionID // empty means the default subscription
	prefix       string
	bucket       *s3.Store        // set if the account is an S3 bucket
	client       *outgoing.Client // otherwise: fetches without credentials, from this origin only
}

var _ Fetcher = (*Web)(nil)

// NewWeb reads the configuration of imports. A nil dial uses the machine's network. space may be nil.
func NewWeb(c config.Imports, home func() gallery.SubscriptionID, dial func(context.Context, string) (net.Conn, error),
	space *diskspace.Meter) (*Web, error) {
	s, err := newSources(c, home, dial, space)
	if err != nil {
		return nil, err
	}
	w := &Web{dial: dial}
	w.current.Store(s)
	return w, nil
}

// Reload applies a new configuration to all later downloads. Running ones continue under the old one.
func (w *Web) Reload(c config.Imports) error {
	old := w.current.Load()
	s, err := newSources(c, old.home, w.dial, old.space)
	if err != nil {
		return err
	}
	return w.current.Swap(s).Close()
}

// Close ends idle connections.
func (w *Web) Close() error { return w.current.Load().Close() }

// Open implements Fetcher.
func (w *Web) Open(ctx context.Context, i *gallery.Import, dir string, progress outgoing.Progress) (Fetched, error) {
	return w.current.Load().open(ctx, i, dir, progress)
}

// Client returns the client for the origins that are allowed at present.
func (w *Web) Client() *outgoing.Client { return w.current.Load().client }

// MaxSize is the present limit of a file, in bytes.
func (w *Web) MaxSize() int64 { return w.current.Load().max }

func newSources(
	c config.Imports, home func() gallery.SubscriptionID, dial func(context.Context, string) (net.Conn, error),
	space *diskspace.Meter,
) (*sources, error) {
	proxy, err := outgoing.ParseProxy(c.Proxy, c.NoProxy)
	if err != nil {
		return nil, fmt.Errorf("imports.%w", err)
	}
	o := outgoing.Options{Proxy: proxy, Dial: dial, Space: space, Policy: outgoing.Policy{Allow: c.Allow, Networks: c.Networks}}
	w := &sources{accounts: map[string]account{}, max: int64(c.MaxSize), home: home, space: space}

	if c.CAFile != "" {
		pem, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("imports.ca_file: %w", err)
		}
		if o.CA, err = x509.SystemCertPool(); err != nil {
			o.CA = x509.NewCertPool()
		}
		if !o.CA.AppendCertsFromPEM(textinput.Normalize(pem)) {
			return nil, errors.New("imports.ca_file: it contains no certificate")
		}
	}

	for name, a := range c.Accounts {
		made, err := newAccount(a, o)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("imports.accounts.%s: %w", name, err), w.Close())
		}
		w.accounts[strings.ToLower(name)] = made
	}

	o.Policy.PublicRedirects = c.PublicRedirects // not for accounts, which stay on their origin
	w.client, err = outgoing.New(o)
	return w, err
}

func newAccount(a config.Account, o outgoing.Options) (account, error) {
	out := account{subscription: gallery.SubscriptionID(strings.ToLower(a.Subscription)), prefix: strings.TrimSuffix(a.URL, "/") + "/"}
	if a.S3 == nil {
		u, err := url.Parse(a.URL)
		if err != nil {
			return out, err
		}
		o.Policy.Allow = []string{u.Scheme + "://" + u.Host}
		out.client, err = outgoing.New(o)
		return out, err
	}
	bucket := a.S3.Options()
	bucket.Proxy = o.Proxy
	var err error
	out.bucket, err = s3.Open(bucket)
	return out, err
}

// Close ends idle connections.
func (w *sources) Close() error {
	var err error
	for _, a := range w.accounts {
		if a.bucket != nil {
			err = errors.Join(err, a.bucket.Close())
		} else if a.client != nil {
			a.client.Close()
		}
	}
	if w.client != nil {
		w.client.Close()
	}
	return err
}

// open opens a source. A URL below an account's prefix is fetched with that account's settings. If the import names an
// account, the account must exist and the URL must be below its prefix.
func (w *sources) open(ctx context.Context, i *gallery.Import, dir string, progress outgoing.Progress) (Fetched, error) {
	if i.Account == "" {
		f, err := w.client.Open(ctx, i.URI, w.max, dir, progress)
		if err == nil {
			if err = checkValidator(f, i.Options); err != nil {
				err = errors.Join(err, f.Close())
			}
		}
		return fetched(f, err)
	}
	name := strings.ToLower(i.Account[strings.LastIndexByte(i.Account, '/')+1:])
	a, ok := w.accounts[name]
	if !ok || !w.owns(i.Account, a) {
		return nil, unsupported(fmt.Sprintf("the storage account %q is not listed in imports.accounts", name))
	}
	key, ok := strings.CutPrefix(i.URI, a.prefix)
	if !ok {
		return nil, unsupported(fmt.Sprintf("the URL does not belong to the storage account %q", name))
	}
	key, err := keyOf(key)
	if err != nil {
		return nil, err
	}
	if a.bucket == nil {
		return fetched(a.client.Open(ctx, i.URI, w.max, dir, progress))
	}
	return w.object(ctx, a, key, dir, progress)
}

// owns reports whether an id names the account in the subscription that owns it. A bare name refers to the default
// subscription.
func (w *sources) owns(id string, a account) bool {
	of := a.subscription
	if of == "" {
		of = w.home()
	}
	parsed, err := armid.ParseID(id)
	return err == nil && strings.EqualFold(string(parsed.Subscription()), string(of)) || !strings.Contains(id, "/") && of == w.home()
}

// keyOf returns the object key for the part of a URL after an account's prefix. It refuses any path that a server could
// resolve to something outside the prefix.
func keyOf(rest string) (string, error) {
	path, _, _ := strings.Cut(rest, "?") // drops a signature, since the account has its own credentials
	key, err := url.PathUnescape(path)
	if err != nil || !utf8.ValidString(key) {
		return "", fmt.Errorf("%w: the path is malformed", outgoing.ErrInvalid)
	}
	for plain := key; ; { // some servers unescape more than once
		for part := range strings.FieldsFuncSeq(plain, func(r rune) bool { return strings.ContainsRune(`/\#;?`, r) }) {
			if part == "." || part == ".." {
				return "", fmt.Errorf("%w: the path must not contain . or .. segments", outgoing.ErrInvalid)
			}
		}
		next, err := url.PathUnescape(plain)
		if err != nil || next == plain {
			return key, nil
		}
		plain = next
	}
}

func fetched(f *outgoing.File, err error) (Fetched, error) {
	if err != nil {
		return nil, err
	}
	return f, nil
}

// object is an S3 object that is read in large ranges.
type object struct {
	*outgoing.Blocks
	identity string
}

// Identity implements Fetched.
func (o object) Identity() string { return o.identity }

func (w *sources) object(ctx context.Context, a account, key, dir string, progress outgoing.Progress) (Fetched, error) {
	o, err := a.bucket.OpenObject(ctx, key)
	if err != nil {
		return nil, err
	}
	if o.Size() > w.max {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", outgoing.ErrTooLarge, o.Size(), w.max)
	}
	scratch := outgoing.Scratch{Dir: dir, Space: w.space}
	blocks := outgoing.NewBlocks(ctx, o.Size(), scratch, progress, func(b []byte, off int64) error {
		_, err := o.ReadAt(b, off)
		if errors.Is(err, blobstore.ErrNotFound) || errors.Is(err, blobstore.ErrForbidden) || errors.Is(err, blobstore.ErrDamaged) {
			return outgoing.Final{Err: err}
		}
		return err
	})
	return object{blocks, fmt.Sprintf("%s %d", o.ETag(), o.Size())}, nil
}
