package s3

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// SSE is a kind of server-side encryption, as the header x-amz-server-side-encryption names it.
type SSE string

// The kinds of server-side encryption. With both, a read needs no header.
const (
	SSES3  SSE = "AES256"  // the service manages the key
	SSEKMS SSE = "aws:kms" // the key is in a key management service
)

// Encryption is the server-side encryption that writes request. The zero value leaves it to the bucket's default.
type Encryption struct {
	Kind     SSE
	KMSKeyID string // id, alias or ARN; it implies SSEKMS. Without it, SSEKMS uses the service's default key.
}

// maxKMSKeyID is the limit of AWS, in bytes.
const maxKMSKeyID = 2048

// Validate checks the form of the settings. Only a write shows whether the service accepts them.
func (e Encryption) Validate() error {
	outsideHeader := func(r rune) bool { return r <= ' ' || r > '~' }
	switch {
	case e.Kind != "" && e.Kind != SSES3 && e.Kind != SSEKMS:
		return fmt.Errorf("sse: %.64q: must be %s for SSE-S3 or %s for SSE-KMS", e.Kind, SSES3, SSEKMS)
	case e.Kind == SSES3 && e.KMSKeyID != "":
		return errors.New("sse_kms_key_id: cannot be used with AES256; set sse to aws:kms, or remove the key")
	case len(e.KMSKeyID) > maxKMSKeyID || strings.ContainsFunc(e.KMSKeyID, outsideHeader):
		return fmt.Errorf("sse_kms_key_id: %.64q: must be a key's id, alias or ARN, in ASCII without spaces", e.KMSKeyID)
	}
	return nil
}

// headers returns the headers of every request that creates an object.
func (e Encryption) headers() map[string]string {
	headers := map[string]string{}
	if e.Kind != "" {
		headers[encrypt.SseGenericHeader] = string(e.Kind)
	}
	if e.KMSKeyID != "" {
		headers[encrypt.SseGenericHeader] = string(SSEKMS)
		headers[encrypt.SseKmsKeyID] = e.KMSKeyID
	}
	return headers
}

// advice returns the next step after a write has failed with err, or "".
func (e Encryption) advice(err error) string {
	configured := e != Encryption{}
	status := statusCode(err)
	switch denied := code(err) == "AccessDenied" && status == http.StatusForbidden; {
	case denied && !configured:
		return "if the bucket demands encryption, set s3.sse or s3.sse_kms_key_id"
	case denied:
		return "check that the policies of the bucket and the key allow s3.sse and s3.sse_kms_key_id"
	case configured && rejected(err):
		return "check that the service supports s3.sse and s3.sse_kms_key_id"
	}
	return ""
}
