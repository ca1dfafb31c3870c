package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"loggia/blobstore"
	"loggia/internal/lazyregexp"
)

// bucketName matches the bucket names that any supported service accepts. Google allows underscores and 222 characters,
// Backblaze allows capitals, and Ceph allows 255 characters after an optional tenant.
var bucketName = lazyregexp.New(`^([\w.-]{0,255}:)?[\w.-]{3,255}$`)

func (o Options) checkBucket() error {
	if !bucketName().MatchString(o.Bucket) || strings.Trim(o.Bucket, ".") == "" {
		return errors.New("must be 3 to 255 letters, digits, '.', '_' and '-', after an optional \"tenant:\"; " +
			"put a path in prefix")
	}
	if u, err := url.Parse(o.Endpoint); err == nil && isAmazon(u.Hostname()) {
		switch {
		case strings.HasSuffix(o.Bucket, "--x-s3"), strings.HasSuffix(o.Bucket, "--xa-s3"): // the second is an access point
			return errors.New("a directory bucket (S3 Express One Zone) does not list its keys in order, which Loggia needs; " +
				"use a general purpose bucket")
		case needsAlias(o.Bucket):
			return errors.New("on AWS, it must be a host name of at most 63 characters")
		}
	}
	fitsHost := !needsAlias(o.Bucket) && !strings.Contains(o.Bucket, ":") && o.Bucket == strings.ToLower(o.Bucket)
	if o.PathStyle == StyleVirtual && !fitsHost {
		return errors.New("cannot be part of a host name; set style to auto or path")
	}
	return nil
}

// maxPrefix leaves room for the longest key in S3's 1,024 bytes.
const maxPrefix = 1024 - blobstore.MaxKey - 1

// checkPrefix validates a key prefix. It rejects only a prefix that is too long, that cannot appear in a listing, or
// that a server or proxy may interpret as another path.
func checkPrefix(prefix string) error {
	switch {
	case prefix == "":
		return nil
	case len(prefix) > maxPrefix:
		return fmt.Errorf("%d bytes, at most %d", len(prefix), maxPrefix)
	case !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, unicode.IsControl):
		return fmt.Errorf("%w: %q: must be UTF-8 without control characters", blobstore.ErrInvalidKey, prefix)
	}
	for segment := range strings.SplitSeq(prefix, "/") {
		if segment == "" || segment == "." || segment == ".." {
			return fmt.Errorf("%w: %q: must have no leading, trailing or double slash, and no . or .. as a segment",
				blobstore.ErrInvalidKey, prefix)
		}
	}
	return nil
}

// alias is the name by which minio-go knows a bucket whose own name it refuses, such as one of more than 63
// characters. The requests get the real name and a new signature before they are sent.
const alias = "bucket"

func needsAlias(bucket string) bool { return s3utils.CheckValidBucketName(bucket) != nil }

// unaliased is the transport of a store whose bucket needs the alias. Such a store uses path style and a fixed region.
type unaliased struct {
	s    *Store
	next http.RoundTripper
}

func (u unaliased) RoundTrip(req *http.Request) (*http.Response, error) {
	keys, err := u.s.core.GetCreds()
	if err != nil {
		return nil, err
	}
	req = req.Clone(req.Context())
	u.s.unalias(req.URL)
	if source, ok := strings.CutPrefix(req.Header.Get(copySourceHeader), alias); ok {
		req.Header.Set(copySourceHeader, s3utils.EncodePath(u.s.o.Bucket)+source)
	}
	return u.next.RoundTrip(signer.SignV4(*req, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, u.s.o.Region))
}

func (s *Store) unalias(u *url.URL) {
	u.Path = "/" + s.o.Bucket + strings.TrimPrefix(u.Path, "/"+alias)
	u.RawPath = s3utils.EncodePath(u.Path)
}

// presign returns the URL of a GET that must have the given headers.
func (s *Store) presign(ctx context.Context, key string, life time.Duration, signed http.Header) (*url.URL, error) {
	u, err := s.core.PresignHeader(ctx, http.MethodGet, s.bucket, s.prefix+key, life, nil, signed)
	if err != nil || s.bucket == s.o.Bucket {
		return u, err
	}
	keys, err := s.core.GetCreds()
	if err != nil {
		return nil, err
	}
	s.unalias(u)
	u.RawQuery = ""
	req := http.Request{Method: http.MethodGet, URL: u, Header: signed}
	seconds := int64(life / time.Second)
	return signer.PreSignV4(req, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, s.o.Region, seconds).URL, nil
}
