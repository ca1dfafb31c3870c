package s3

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// checked turns a 200 response that contains an error document into an error. S3 sends those if a copy or listing fails
// after the header was sent. minio-go would report a successful copy or an empty bucket.
type checked struct{ next http.RoundTripper }

// maxDocument limits the response to a copy or a listing (1,000 escaped keys of 1 KiB, with their XML tags).
const maxDocument = 16 << 20

func (c checked) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.next.RoundTrip(unwrapBody(req))
	if err == nil && resp.StatusCode == http.StatusNotFound && req.Method == http.MethodGet {
		return checkNotFound(resp)
	}

	want := document(req)
	lifecycle, _ := req.Context().Value(rawLifecycleKey{}).(*[]byte)
	capture := lifecycle != nil && req.URL.Query().Has("lifecycle")
	if err != nil || resp.StatusCode != http.StatusOK || want == "" && !capture {
		return resp, err
	}

	doc, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument+1))
	if cerr := resp.Body.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return nil, fmt.Errorf("read response: %w", err)
	}
	if len(doc) > maxDocument {
		return nil, fmt.Errorf("response is longer than %d bytes", maxDocument)
	}
	resp.Body = io.NopCloser(bytes.NewReader(doc))

	root, err := rootElement(doc)
	switch {
	case capture && root != "Error":
		*lifecycle = doc
	case err != nil:
		return nil, fmt.Errorf("response is not valid XML: %w", err)
	case root == "Error":
		resp.StatusCode = http.StatusInternalServerError
		resp.Status = "500 error document in a 200 response"
	case root != want:
		return nil, fmt.Errorf("response has XML root %q, expected %q", root, want)
	}
	return resp, nil
}

var errEmptyNotFound = errors.New("404 response without an S3 error document")

// checkNotFound accepts a 404 response only if it has an S3 error document. A proxy may return 404 for everything while
// the service behind it restarts.
func checkNotFound(resp *http.Response) (*http.Response, error) {
	doc, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if cerr := resp.Body.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return nil, fmt.Errorf("read response: %w", err)
	}
	if len(doc) == 0 {
		return nil, errEmptyNotFound
	}
	if root, err := rootElement(doc); err != nil || root != "Error" {
		return nil, fmt.Errorf("response %s is not an S3 error document; check that "+
			"s3.endpoint points to the S3 API, and check any proxy in front of it", resp.Status)
	}
	resp.Body = io.NopCloser(bytes.NewReader(doc))
	return resp, nil
}

const copySourceHeader = "X-Amz-Copy-Source"

// document returns the root element expected in the response to a listing or copy, and "" for other requests.
func document(req *http.Request) string {
	switch {
	case req.Method == http.MethodGet && req.URL.Query().Has("list-type"):
		return "ListBucketResult"
	case req.Method == http.MethodPut && req.Header.Get(copySourceHeader) != "":
		return "CopyObjectResult"
	}
	return ""
}

func rootElement(doc []byte) (string, error) {
	d := xml.NewDecoder(bytes.NewReader(doc))
	for {
		token, err := d.Token()
		if err != nil {
			return "", err
		}
		if start, ok := token.(xml.StartElement); ok {
			return start.Name.Local, nil
		}
	}
}
