package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
)

// exchange is an expected request, as METHOD URL without the endpoint, and its response.
type exchange struct {
	request string
	status  int
	body    string
	header  []string
}

type script struct {
	t      *testing.T
	rest   []exchange
	tokens []string // of the requests
	bodies []string
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	got := r.Method + " " + strings.TrimPrefix(r.URL.String(), "https://arm.test")
	if len(s.rest) == 0 || !strings.HasPrefix(got, s.rest[0].request) {
		s.t.Fatalf("unexpected request %s; want %v", got, s.rest)
	}
	e := s.rest[0]
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	s.rest, s.tokens, s.bodies = s.rest[1:], append(s.tokens, r.Header.Get("Authorization")), append(s.bodies, string(body))
	resp := &http.Response{StatusCode: e.status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(e.body)), Request: r}
	for i := 0; i < len(e.header); i += 2 {
		resp.Header.Set(e.header[i], e.header[i+1])
	}
	return resp, nil
}

// scripted returns an Azure that expects these exchanges. Its tokens are numbered, and last an hour.
func scripted(t *testing.T, all ...exchange) (*Azure, *script) {
	s, issued := &script{t: t, rest: all}, 0
	t.Cleanup(func() {
		if len(s.rest) > 0 {
			t.Errorf("missing requests: %v", s.rest)
		}
	})
	run := func(_ context.Context, out any, _ ...string) error {
		issued++
		return json.Unmarshal(fmt.Appendf(nil, `{"accessToken": "%d", "expires_on": %d}`, issued, time.Now().Add(time.Hour).Unix()), out)
	}
	return &Azure{login: &azLogin{run: run, subscription: "s"}, endpoint: &url.URL{Scheme: "https", Host: "arm.test"}, http: newHTTPClient(s)}, s
}

func TestListFollowsLinksOnlyOnTheEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := scripted(t,
			exchange{"GET /x", 200, `{"value": [1], "nextLink": "https://other.test/x?$skiptoken=a%2Bb"}`, nil},
			exchange{"GET /x?$skiptoken=a%2Bb", 429, "", []string{"Retry-After", "90"}},
			exchange{"GET /x?$skiptoken=a%2Bb", 200, `{"value": [2]}`, nil},
			exchange{"GET /y", 307, "", []string{"Location", "https://other.test/y"}})
		began := time.Now()
		if got, err := list[int](t.Context(), a, "/x"); err != nil || fmt.Sprint(got) != "[1 2]" || time.Since(began) != 90*time.Second {
			t.Errorf("got %v, %v after %v", got, err, time.Since(began))
		}
		if _, err := list[int](t.Context(), a, "/y"); statusOf(err) != 307 {
			t.Errorf("a redirect gave %v", err)
		}
	})
}

func TestTokenIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ok, denied := exchange{"GET /", 200, "{}", nil}, exchange{"GET /", 401, "", nil}
		a, s := scripted(t, ok, ok, ok, denied, ok, denied, denied)
		for i, pause := range []time.Duration{0, 50 * time.Minute, 7 * time.Minute, 0, 0} {
			time.Sleep(pause)
			if err := withKind(a.get(t.Context(), "/", &object{})); errors.Is(err, gallery.ErrUnauthenticated) != (i == 4) {
				t.Errorf("request %d: %v", i, err)
			}
		}
		if got := strings.ReplaceAll(strings.Join(s.tokens, ""), "Bearer", ""); got != " 1 1 2 2 3 3 4" {
			t.Errorf("the tokens were%s", got)
		}
	})
}

func TestResultOfAnAction(t *testing.T) {
	const sas = `{"accessSAS": "url"}`
	both := exchange{"POST /d", 202, "", []string{"Azure-AsyncOperation", "https://arm.test/op", "Location", "https://arm.test/result"}}
	running := exchange{"GET /op", 200, `{"status": "InProgress"}`, nil}
	for name, exchanges := range map[string][]exchange{
		"at once":  {{"POST /d", 200, sas, nil}},
		"output":   {both, running, {"GET /op", 200, `{"status": "Succeeded", "properties": {"output": ` + sas + `}}`, nil}},
		"both":     {both, {"GET /op", 200, `{"status": "Succeeded"}`, nil}, {"GET /result", 200, sas, nil}},
		"location": {{"POST /d", 202, "", both.header[2:]}, {"GET /result", 202, "", nil}, {"GET /result", 200, sas, nil}},
		"failed":   {both, running, {"GET /op", 200, `{"status": "Failed", "error": {"code": "Denied", "message": "no"}}`, nil}},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, _ := scripted(t, exchanges...)
			var out struct{ AccessSAS string }
			err := a.operate(t.Context(), http.MethodPost, "/d", nil, &out)
			if name == "failed" && fmt.Sprint(err) != "Azure: Denied: no" || name != "failed" && (err != nil || out.AccessSAS != "url") {
				t.Errorf("%s: got %q, %v", name, out.AccessSAS, err)
			}
		})
	}
}

func TestRemoveDisk(t *testing.T) {
	disk := func(name, galleryID, vm string) exchange {
		return exchange{"GET /d", 200, fmt.Sprintf(`{"name": %q, "tags": {%q: %q}, "managedBy": %q,
			"properties": {"creationData": {"galleryImageReference": {"id": "/G/V", "lun": 0}}}}`, name, diskTag, fingerprint(galleryID), vm), nil}
	}
	name := temporaryDiskName("/g/v", 0)
	own, revoke := disk(name, "/g", ""), exchange{"POST /d/endGetAccess", 200, "", nil}
	for what, test := range map[string]struct {
		exchanges []exchange
		fails     bool
	}{
		"busy at first":   {[]exchange{own, revoke, {"DELETE /d", 409, "", nil}, own, revoke, {"DELETE /d", 200, "", nil}}, false},
		"locked":          {[]exchange{own, revoke, {"DELETE /d", 409, `{"error": {"code": "ScopeLocked"}}`, nil}}, true},
		"attached":        {[]exchange{disk(name, "/g", "/vm")}, true},
		"another gallery": {[]exchange{disk(name, "/h", "")}, false},
		"copied tags":     {[]exchange{disk("mine", "/g", "")}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, _ := scripted(t, test.exchanges...)
			canceled, cancel := context.WithCancel(t.Context())
			cancel()
			if err := a.removeDisk(canceled, "/d", "/g"); (err != nil) != test.fails {
				t.Errorf("%s: %v", what, err)
			}
		})
	}
}

func TestCreateDisk(t *testing.T) {
	a, s := scripted(t, exchange{"GET /d", 200, "{}", nil}, exchange{"GET /d", 404, "", nil},
		exchange{"GET /key", 200, `{"properties": {"encryptionType": "Double"}}`, nil}, exchange{"PUT /d", 200, "{}", nil})
	disk := TemporaryDisk{ID: "/d", encryptionSet: "/key"}
	if err := a.createDisk(t.Context(), disk, "/g", definition{}, sourceVersion{}); !errors.Is(err, errForeignDisk) {
		t.Errorf("with the name taken: %v", err)
	}
	err := a.createDisk(t.Context(), disk, "/g", definition{}, sourceVersion{})
	for _, want := range []string{`"lun":0`, `"encryption":{"diskEncryptionSetId":"/key","type":"Double"}`} {
		if body := s.bodies[len(s.bodies)-1]; err != nil || !strings.Contains(body, want) {
			t.Errorf("%s lacks %s: %v", body, want, err)
		}
	}
}

func TestThrottlingIsOutlasted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := slices.Repeat([]exchange{{"GET /", 429, "", []string{"Retry-After", "30"}}}, 20)
		a, _ := scripted(t, slices.Concat(busy, []exchange{{"GET /", 200, "{}", nil}}, busy, busy[:1])...)
		if err := a.get(t.Context(), "/", &object{}); err != nil {
			t.Error(err)
		}
		if err := a.get(t.Context(), "/", &object{}); statusOf(err) != 429 {
			t.Errorf("after more than %v: %v", retryTimeout, err)
		}
	})
}
