package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
	"loggia/internal/failure"
)

// ErrNoBucket means that the bucket does not exist. It is combined with blobstore.ErrUnavailable, never with
// ErrNotFound: a missing bucket does not prove that objects are lost, and it may still be created.
var ErrNoBucket = errors.New("bucket does not exist")

// ErrCertificate means that the service's certificate was rejected. It is combined with blobstore.ErrUnavailable.
var ErrCertificate = errors.New("the S3 server's certificate is not trusted")

// errStalled cancels a request that makes no progress.
var errStalled = errors.New("transfer stalled and timed out")

// wrap maps a failure to a blobstore error. It keeps the cause's text, but does not wrap a cause that it has
// classified. Timeouts of net and net/http match context.DeadlineExceeded, so a transient failure would otherwise look
// like the caller's own deadline, which is not retried.
func wrap(ctx context.Context, op, key string, err error) error {
	if err == nil {
		return nil
	}
	name := strings.TrimSpace("s3 " + op + " " + key)
	if ctx.Err() != nil {
		return fmt.Errorf("%s: %w", name, ctx.Err())
	}
	if k := blobstore.KindOf(err); k != blobstore.KindOther && k != blobstore.KindCanceled {
		return fmt.Errorf("%s: %w", name, err)
	}
	return fmt.Errorf("%s: %w", name, classify(err))
}

func classify(err error) error {
	var answer minio.ErrorResponse
	if errors.As(err, &answer) {
		return classifyResponse(answer)
	}
	var (
		unknown  x509.UnknownAuthorityError
		hostname x509.HostnameError
		invalid  x509.CertificateInvalidError
		verify   *tls.CertificateVerificationError
	)
	switch {
	case errors.As(err, &unknown):
		return failure.New(fmt.Errorf("%w: %w: signed by an unknown authority (set the CA file with s3.ca_file)",
			blobstore.ErrUnavailable, ErrCertificate), err.Error())
	case errors.As(err, &hostname), errors.As(err, &invalid), errors.As(err, &verify):
		return failure.New(fmt.Errorf("%w: %w", blobstore.ErrUnavailable, ErrCertificate), err.Error())
	}
	var syntax *xml.SyntaxError
	if errors.As(err, &syntax) {
		return failure.New(fmt.Errorf("%w: truncated or malformed response", blobstore.ErrUnavailable), err.Error())
	}
	return unavailable(err)
}

// unavailable returns the error for a request that got no usable response. It does not wrap err; see wrap.
func unavailable(err error) error {
	return failure.New(failure.Explain(blobstore.ErrUnavailable, err), err.Error())
}

// classifyResponse classifies by the S3 error code, or by the HTTP status if the code is unknown.
func classifyResponse(a minio.ErrorResponse) error {
	text := fmt.Sprintf("%s (%s, status %d)", a.Error(), a.Code, a.StatusCode)
	if a.RequestID != "" && a.RequestID != "minio" {
		text += ", request " + a.RequestID
	}
	if a.Code == "NoSuchBucket" {
		return failure.New(fmt.Errorf("%w: %w", blobstore.ErrUnavailable, ErrNoBucket), text)
	}
	kind := codeKind(a.Code)
	if kind == nil || a.StatusCode == http.StatusForbidden && kind == blobstore.ErrNotFound {
		kind = statusKind(a)
	}
	if a.Code == "AccessDenied" && strings.Contains(a.Message, "quota is reached") { // Garage has no code for it
		kind = blobstore.ErrFull
	}
	return failure.New(kind, text) // the server's message may name the bucket or an account
}

// codeKind returns the blobstore error for an S3 error code, or nil if the code is unknown.
func codeKind(code string) error {
	if kind, ok := codes[code]; ok {
		return kind
	}
	// AWS and MinIO return these codes if the KMS key is disabled or deleted, or access to it is denied. The object
	// itself is intact.
	if strings.HasPrefix(code, "KMS.") || strings.HasPrefix(code, "kms:") {
		return blobstore.ErrForbidden
	}
	return nil
}

// codes maps the relevant error codes of AWS, MinIO, Ceph RGW, Garage, SeaweedFS, versitygw, Wasabi and R2.
var codes = map[string]error{
	"NoSuchKey": blobstore.ErrNotFound,

	"AccessDenied": blobstore.ErrForbidden, "AllAccessDisabled": blobstore.ErrForbidden, "AccountProblem": blobstore.ErrForbidden,
	"InvalidAccessKeyId": blobstore.ErrForbidden, "SignatureDoesNotMatch": blobstore.ErrForbidden,
	"ExpiredToken": blobstore.ErrForbidden, "InvalidToken": blobstore.ErrForbidden, "TokenRefreshRequired": blobstore.ErrForbidden,
	"RequestTimeTooSkewed": blobstore.ErrForbidden, "RequestExpired": blobstore.ErrForbidden,
	"AuthorizationHeaderMalformed": blobstore.ErrForbidden, "InvalidSecurity": blobstore.ErrForbidden,
	"XAdminUserNotFound": blobstore.ErrForbidden, "NotSignedUp": blobstore.ErrForbidden, "UserSuspended": blobstore.ErrForbidden,
	"ExpiredRequest": blobstore.ErrForbidden,

	"SlowDown": blobstore.ErrThrottled, "SlowDownRead": blobstore.ErrThrottled, "SlowDownWrite": blobstore.ErrThrottled,
	"Throttling": blobstore.ErrThrottled, "ThrottlingException": blobstore.ErrThrottled, "RequestThrottled": blobstore.ErrThrottled,
	"RequestLimitExceeded": blobstore.ErrThrottled, "TooManyRequests": blobstore.ErrThrottled,
	"BandwidthLimitExceeded": blobstore.ErrThrottled, "RequestRateLimitExceeded": blobstore.ErrThrottled,
	"ServiceUnavailable": blobstore.ErrThrottled, "OperationAborted": blobstore.ErrUnavailable,

	// AWS returns this when another request for the key is under way. That request may fail, so the key need not exist.
	"ConditionalRequestConflict": blobstore.ErrUnavailable,

	"XMinioStorageFull": blobstore.ErrFull, "XMinioAdminBucketQuotaExceeded": blobstore.ErrFull, "QuotaExceeded": blobstore.ErrFull,
	"InsufficientStorage": blobstore.ErrFull, "InsufficientCapacity": blobstore.ErrFull, "StorageFull": blobstore.ErrFull,
	"TooManyObjects": blobstore.ErrFull, "ServiceQuotaExceeded": blobstore.ErrFull, "XMinioBackendDown": blobstore.ErrUnavailable,

	"KMS.ThrottlingException": blobstore.ErrThrottled, "KMS.KMSInternalException": blobstore.ErrUnavailable,
	"KMS.DependencyTimeoutException": blobstore.ErrUnavailable, "KMS.KeyUnavailableException": blobstore.ErrUnavailable,

	"InvalidRange":   blobstore.ErrRange,
	"EntityTooLarge": blobstore.ErrTooLarge,

	"BadDigest": blobstore.ErrDamaged, "InvalidDigest": blobstore.ErrDamaged, "IncompleteBody": blobstore.ErrDamaged,
	"XAmzContentSHA256Mismatch": blobstore.ErrDamaged, "XAmzContentChecksumMismatch": blobstore.ErrDamaged,

	"KeyTooLongError": blobstore.ErrInvalidKey, "XMinioInvalidObjectName": blobstore.ErrInvalidKey,
	"XMinioParentIsObject": blobstore.ErrInvalidKey, "XMinioObjectExistsAsDirectory": blobstore.ErrInvalidKey,
	"ObjectParentIsFile": blobstore.ErrInvalidKey,
	// versitygw returns this when a put races with the removal of an empty folder. Loggia never uses a key as the
	// folder of another, so the error is transient and a retry succeeds.
	"ExistingObjectIsDirectory": blobstore.ErrUnavailable,
}

func statusKind(a minio.ErrorResponse) error {
	switch a.StatusCode {
	case http.StatusNotFound:
		if a.Key != "" || a.Code == "" {
			return blobstore.ErrNotFound
		}
	case http.StatusUnauthorized, http.StatusForbidden:
		return blobstore.ErrForbidden
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return blobstore.ErrThrottled
	case http.StatusInsufficientStorage:
		return blobstore.ErrFull
	case http.StatusRequestedRangeNotSatisfiable:
		return blobstore.ErrRange
	case http.StatusRequestEntityTooLarge:
		return blobstore.ErrTooLarge
	}
	return blobstore.ErrUnavailable
}

// code returns the S3 error code in err, or "".
func code(err error) string {
	var answer minio.ErrorResponse
	if errors.As(err, &answer) {
		return answer.Code
	}
	return ""
}

// statusCode returns the HTTP status of an error response, or 0.
func statusCode(err error) int {
	var answer minio.ErrorResponse
	if errors.As(err, &answer) {
		return answer.StatusCode
	}
	return 0
}
