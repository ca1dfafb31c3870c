package outgoing

import (
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// contentCoding returns the encoding that must be removed from a body: "", "gzip" or an unsupported one.
// aws-chunked describes how an object was uploaded. Some S3 servers repeat the label but send plain bytes.
func contentCoding(resp *http.Response) string {
	var codings []string
	for coding := range strings.SplitSeq(strings.Join(resp.Header.Values("Content-Encoding"), ","), ",") {
		switch coding = strings.ToLower(strings.TrimSpace(coding)); coding {
		case "", "identity", "aws-chunked":
		case "x-gzip":
			codings = append(codings, "gzip")
		default:
			codings = append(codings, coding)
		}
	}
	return strings.Join(codings, ", ")
}

// copyDecoded writes at most limit decoded bytes of body to w.
func copyDecoded(w io.Writer, body io.Reader, coding string, limit int64) (n int64, err error) {
	if coding == "gzip" {
		body, err = gzip.NewReader(body)
	}
	if err == nil {
		n, err = io.Copy(w, io.LimitReader(body, limit))
	}
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) || errors.As(err, new(flate.CorruptInputError)) {
		err = fmt.Errorf("%w: Content-Encoding is gzip, but the body is not valid gzip: %w", ErrContent, err)
	}
	return n, err
}
