package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"loggia/api/v1"
	"loggia/internal/ranged"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
	"loggia/transfer/wire"
)

// These constants limit a response with presigned URLs. A response cannot list more chunks than the requested spans have.
const (
	maxLinks     = 32 << 20 // bytes of JSON
	maxLinkRange = 16 << 20 // bytes of one range
)

// errBadPresigned marks a response that no correct node would send.
var errBadPresigned = errors.New("invalid presigned URL response")

// presign requests presigned URLs from the current node. It does not retry, since the node can send the chunks itself.
func (d *Direct) presign(ctx context.Context, want []pull.Want, trial bool) (v1.Links, error) {
	body, err := encodeWanted(want)
	if err != nil {
		return v1.Links{}, err
	}
	header := d.disk.hints()
	if trial {
		header[v1.TrialHeader] = "1"
	}
	resp, err := d.disk.c.open(ctx, call{
		method:  http.MethodPost,
		path:    d.disk.path + "/links",
		body:    body,
		header:  header,
		pin:     true,
		content: true,
		stream:  "application/json",
	})
	if err != nil {
		return v1.Links{}, err
	}
	defer resp.Body.Close()
	return readPresigned(resp.Body)
}

// readPresigned reads and checks a response. It returns errNoPresign if the store offers no presigned URLs.
func readPresigned(r io.Reader) (l v1.Links, err error) {
	b, err := io.ReadAll(io.LimitReader(r, maxLinks+1))
	if err != nil {
		return l, err
	}
	if len(b) > maxLinks {
		return l, fmt.Errorf("%w: more than %d bytes", errBadPresigned, maxLinks)
	}
	if err := json.Unmarshal(b, &l); err != nil {
		return l, fmt.Errorf("%w: malformed JSON", errBadPresigned) // omits the text, which may hold a presigned URL
	}
	if l.Origin == "" && len(l.Ranges) == 0 && l.Seconds == 0 {
		return l, errNoPresign
	}
	return l, checkPresigned(l)
}

// checkPresigned enforces the limits of a response before it causes any allocation or request.
func checkPresigned(l v1.Links) error {
	if len(l.Ranges) > v1.MaxLinkRanges || l.Seconds < 0 || l.Seconds > 3600 || len(l.Ranges) > 0 && l.Origin == "" {
		return fmt.Errorf("%w: %d ranges for %d s", errBadPresigned, len(l.Ranges), l.Seconds)
	}
	for _, r := range l.Ranges {
		if len(r.Path) > ranged.MaxPath || r.Offset < 0 || r.Length < 1 || r.Length > maxLinkRange || r.Offset+r.Length < 0 {
			return fmt.Errorf("%w: %d bytes at %d", errBadPresigned, r.Length, r.Offset)
		}
		sum := int64(0)
		for _, f := range r.Frames {
			if f.Stored < frame.HeaderSize || f.Stored > wire.MaxRecord || len(f.Chunks) == 0 || len(f.Chunks) > wire.MaxRefs {
				return fmt.Errorf("%w: frame of %d bytes and %d chunks", errBadPresigned, f.Stored, len(f.Chunks))
			}
			sum += int64(f.Stored)
		}
		if sum != r.Length {
			return fmt.Errorf("%w: frames of %d bytes in a range of %d", errBadPresigned, sum, r.Length)
		}
	}
	return nil
}

// encodeWanted encodes the list of wanted chunks.
func encodeWanted(want []pull.Want) ([]byte, error) {
	var body bytes.Buffer
	w := wire.NewWriter(&body)
	for _, s := range want {
		if err := errors.Join(w.Spans([]manifest.SpanRef{{Span: s.Span}}), w.Chunks(s.IDs)); err != nil {
			return nil, err
		}
	}
	if err := w.End(); err != nil {
		return nil, err
	}
	return body.Bytes(), nil
}
