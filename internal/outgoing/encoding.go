package outgoing

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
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

// peekSize is enough of a gzip stream for its header and first bytes.
const peekSize = 64 << 10

// isMislabeledGzip reports whether a body with Content-Encoding gzip is the stored .gz file itself, as Apache and object
// stores often send it. The vendor's checksum then covers the compressed bytes. urls are the file's URLs.
func isMislabeledGzip(body *bufio.Reader, urls ...string) bool {
	if !slices.ContainsFunc(urls, func(url string) bool {
		name, _, _ := strings.Cut(strings.ToLower(url), "?")
		return strings.HasSuffix(name, ".gz") || strings.HasSuffix(name, ".tgz")
	}) {
		return false
	}
	head, _ := body.Peek(peekSize) // a read error comes again when the body is copied
	decoded, err := gzip.NewReader(bytes.NewReader(head))
	if err != nil {
		return false
	}
	var magic [3]byte
	_, _ = io.ReadFull(decoded, magic[:])
	return magic != [3]byte{0x1f, 0x8b, 8} // otherwise the server compressed the file once more
}

// Decode returns the file in a response for url, with the same bytes that Client would store. The request must have had
// the header "Accept-Encoding: identity".
func Decode(resp *http.Response, url string) (io.Reader, error) {
	body := bufio.NewReaderSize(resp.Body, peekSize)
	switch coding := contentCoding(resp); {
	case coding == "" || coding == "gzip" && isMislabeledGzip(body, url, resp.Request.URL.String()):
		return body, nil
	case coding == "gzip":
		return gzip.NewReader(body)
	default:
		return nil, fmt.Errorf("%w: Content-Encoding %.40q is not supported, only gzip", ErrContent, coding)
	}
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
