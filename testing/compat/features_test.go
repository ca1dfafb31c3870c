package compat

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

// checkFeatures checks the resources that testdata/features.sh created.
func (s *server) checkFeatures() {
	t, ctx := s.t, s.t.Context()
	admin, content := s.client("data/admin.token"), s.line(t, "sha256/1.0.2")

	var responses map[string]any
	check(t, json.Unmarshal(s.read(t, "responses.json"), &responses))
	for path, want := range responses {
		var got any
		check(t, json.Unmarshal(s.get(path, s.line(t, "data/admin.token")), &got))
		s.checkContains(path, got, want)
	}

	restored, err := admin.RestoreVersion(ctx, "f", "deleted", "1.0.0")
	check(t, err)
	s.checkPull(admin, "f", "deleted", restored, content)
	encrypted, err := admin.Versions(ctx, "f", "encrypted")
	check(t, err)
	s.checkPull(admin, "f", "encrypted", encrypted.Value[0], content)

	err = admin.DeleteVersion(ctx, "f", "locked", "1.0.0", client.Precondition{})
	if err == nil || !strings.Contains(err.Error(), "keep") {
		t.Errorf("deletion of a version with the lock \"keep\": %v", err)
	}
	s.get(s.line(t, "shared.path"), s.line(t, "consumer.token"))

	const diskSize = 2 << 20 // a SAS URL appends a VHD footer
	for _, url := range []string{"download.path", "sas.path"} {
		body := s.get(s.line(t, url), "")
		if fmt.Sprintf("%x", sha256.Sum256(body[:min(len(body), diskSize)])) != content {
			t.Errorf("%s serves other content than was published", url)
		}
	}
	s.checkActivity(admin)
}

// checkActivity checks that the hash chain is intact from its first event and includes the release's last one.
func (s *server) checkActivity(admin *client.Client) {
	var last gallery.Event
	check(s.t, json.Unmarshal(s.read(s.t, "event.json"), &last))
	chain, err := admin.VerifyActivity(s.t.Context())
	check(s.t, err)
	if chain.First != 1 || chain.Last < last.Sequence || last.Sequence <= gallery.EventsPerSegment {
		s.t.Errorf("the chain is %+v, and the release's ended at %d", chain, last.Sequence)
	}
	page, err := admin.Activity(s.t.Context(), v1.ActivityQuery{OldestFirst: true, Cursor: last.Sequence - 1, Limit: 1})
	check(s.t, err)
	if len(page.Value) != 1 || page.Value[0].Hash != last.Hash {
		s.t.Errorf("event %d is %+v, the release had %+v", last.Sequence, page.Value, last)
	}
}

// checkContains compares two JSON values. Objects in got may have more members.
func (s *server) checkContains(path string, got, want any) {
	switch want := want.(type) {
	case map[string]any:
		object, _ := got.(map[string]any)
		for name, member := range want {
			s.checkContains(path+" ."+name, object[name], member)
		}
	case []any:
		array, _ := got.([]any)
		if len(array) != len(want) {
			s.t.Errorf("%s is %v, the release had %v", path, got, want)
			return
		}
		for i := range want {
			s.checkContains(fmt.Sprintf("%s[%d]", path, i), array[i], want[i])
		}
	default:
		if got != want {
			s.t.Errorf("%s is %v, the release had %v", path, got, want)
		}
	}
}

// get returns the body of a successful response. The token may be empty.
func (s *server) get(path, token string) []byte {
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, address+path, nil)
	check(s.t, err)
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	return s.send(request)
}

// send returns the body of a successful response.
func (s *server) send(request *http.Request) []byte {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.read(s.t, "data/ca.crt"))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.host.Dial(ctx, addr) }}
	response, err := transport.RoundTrip(request)
	check(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(s.t, err)
	if response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s %s: %s: %s", request.Method, request.URL.Path, response.Status, body)
	}
	return body
}
