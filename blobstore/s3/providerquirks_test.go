package s3

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"loggia/blobstore"
)

// Presigning sends no request, and addresses the same host as requests do.
func TestAWSEndpointIsUsedAsConfigured(t *testing.T) {
	for _, host := range []string{"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"} {
		s := open(t, Options{Endpoint: "https://" + host, Region: "eu-west-1", Bucket: "bucket",
			Credentials: Credentials{AccessKey: "a", SecretKey: "s"}})
		u, err := s.core.PresignedGetObject(t.Context(), "bucket", "k", time.Minute, nil)
		if err != nil || u.Host != "bucket."+host {
			t.Errorf("%s: got %v, %v", host, u, err)
		}
	}
}

func TestIntelligentTieringWarnsOfItsArchiveTiers(t *testing.T) {
	s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("lifecycle") {
			answer(w, http.StatusNotImplemented, "NotImplemented")
			return
		}
		fmt.Fprint(w, "<L><Rule><Transition><StorageClass>INTELLIGENT_TIERING</StorageClass></Transition></Rule></L>")
	})
	if got := s.Warnings(t.Context()); len(got) != 1 || !strings.Contains(got[0], "archive tiers") {
		t.Errorf("got %q", got)
	}
}

func TestRejectedLifecycleQueryIsUnsupported(t *testing.T) {
	s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("lifecycle") {
			answer(w, http.StatusNotImplemented, "NotImplemented")
			return
		}
		answer(w, http.StatusBadRequest, "InvalidArgument")
	})
	if _, err := s.ExpiryRules(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %v", err)
	}
	if got := s.Warnings(t.Context()); len(got) != 1 || !strings.Contains(got[0], "cannot check the bucket's lifecycle") {
		t.Errorf("got %q", got)
	}
}

func TestFailedAbortIsReported(t *testing.T) {
	s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if !r.URL.Query().Has("uploads") {
			answer(w, http.StatusForbidden, "AccessDenied")
			return
		}
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	})
	err := s.Upload(t.Context(), "backup", bytes.NewReader(make([]byte, uploadPartSize+1)), uploadPartSize+1)
	if !errors.Is(err, blobstore.ErrForbidden) || !strings.Contains(err.Error(), "its parts stay in the bucket") {
		t.Errorf("got %v", err)
	}
}
