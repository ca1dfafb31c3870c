package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"loggia/api/v1"
)

// checkSuccess fails unless a 2xx response comes from a node. Firewalls and captive portals answer with 200 too. Unless
// the call is a stream, checkSuccess reads the body and replaces it with a copy.
//
// A node sets v1.PositionHeader, but a proxy may drop it. A response without the
// header is accepted only if its status and body look like those of a node.
func (c *Client) checkSuccess(ctx context.Context, base *url.URL, k call, resp *http.Response) error {
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	marked := resp.Header.Get(v1.PositionHeader) != ""
	if k.stream != "" {
		expected := slices.Contains([]string{k.stream, "application/octet-stream", ""}, media) ||
			media == "text/plain" && strings.HasSuffix(k.stream, "json") // its parser decides
		empty := resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Length") == "0"
		if !empty && (expected || marked && media != "text/html") {
			return nil
		}
		resp.Body.Close()
		return foreignResponse(k, resp)
	}

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	resp.Body.Close()
	if err != nil {
		c.dropConnectionsAfter(err)
		return brokenResponse(k, err)
	}
	resp.Body = bufferedBody{bytes.NewReader(body), body}
	if marked && json.Valid(body) {
		return nil
	}
	switch verdict := judge(k, resp.StatusCode, body); {
	case verdict == genuine, verdict == doubtful && (marked || c.dropsMark(ctx, base)):
		return nil
	case verdict == cutShort:
		return brokenResponse(k, io.ErrUnexpectedEOF)
	}
	return foreignResponse(k, resp)
}

// bufferedBody is a response body that has been read already.
type bufferedBody struct {
	io.Reader
	data []byte
}

func (bufferedBody) Close() error { return nil }

// A verdict is what the status and the body of a 2xx response say about its origin.
type verdict int

const (
	foreign  verdict = iota
	cutShort         // JSON that ends early, which a proxy that sends no length can cause
	doubtful         // a node or a firewall could have sent it
	genuine
)

func judge(k call, status int, body []byte) verdict {
	if len(body) == 0 {
		isRead := k.method == get
		switch {
		case k.arm == nil && k.out != nil, k.arm != nil && isRead && k.out != nil:
			return foreign
		case status == http.StatusNoContent && !isRead:
			return genuine
		case k.arm != nil:
			return doubtful
		}
		return foreign
	}

	var members map[string]ignored
	switch err := json.NewDecoder(bytes.NewReader(body)).Decode(&members); {
	case err == io.ErrUnexpectedEOF:
		return cutShort
	case err != nil && (k.arm == nil || !json.Valid(body)):
		return foreign
	}
	for _, name := range expectedMembers(k) {
		if _, ok := members[name]; ok {
			return genuine
		}
	}
	return doubtful
}

// ignored decodes any JSON value and keeps nothing.
type ignored struct{}

func (*ignored) UnmarshalJSON([]byte) error { return nil }

// expectedMembers returns the JSON member names by which a node's response to a call is recognized: it has at least one
// of them. Names that the block pages of firewalls also use are left out.
func expectedMembers(k call) (names []string) {
	if k.arm != nil {
		return []string{"value", "properties", "location", "startTime"}
	}
	var members map[string]ignored
	if text, err := json.Marshal(k.out); err == nil {
		_ = json.Unmarshal(text, &members) // only a struct has members
	}
	for name := range members {
		if !slices.Contains([]string{"status", "message", "reason", "error", "code", "url", "id"}, name) {
			names = append(names, name)
		}
	}
	return names
}

// dropsMark reports whether a node's responses through an address may lack v1.PositionHeader. To find out, it requests
// the caller's identity from that address. It returns false if that request fails, or if the response has the header or
// is a firewall's block page.
func (c *Client) dropsMark(ctx context.Context, base *url.URL) bool {
	if _, known := c.unmarked.Load(base.Host); known {
		return true
	}
	k := call{method: get, path: "/v1/acl/me", out: &v1.Identity{}, pin: true}
	resp, _, err := c.try(ctx, base, k)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil || resp.Header.Get(v1.PositionHeader) != "" {
		return false
	}
	if resp.StatusCode/100 != 2 { // without a valid token, a node sets no position
		return true
	}
	if judge(k, resp.StatusCode, body) != genuine {
		return false
	}
	c.unmarked.Store(base.Host, true)
	return true
}

// foreignResponse is the error for a 2xx response that no node has sent. The body is not quoted: anyone may have
// written it.
func foreignResponse(k call, resp *http.Response) error {
	content := "no content type"
	if media, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type")); err == nil {
		content = fmt.Sprintf("%.64s", media)
	}
	outcome := ""
	if k.header[v1.RequestIDHeader] != "" {
		outcome = ", so the change is not confirmed"
	}
	return rejection{
		status: resp.StatusCode,
		message: fmt.Sprintf("%s %s: the response (status %d, %s) is not from a Loggia node%s; "+
			"a proxy, firewall or captive portal may have answered in its place, or the address leads to another server",
			k.method, k.path, resp.StatusCode, content, outcome),
	}
}
