package publish

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

func TestReplacedImportPrefersTheConnectedHome(t *testing.T) {
	failed := v1.Version{Location: "east", TargetRegions: []v1.TargetRegion{{Name: "east"}, {Name: "west"}},
		Imports: []v1.Import{{Reason: "SourceMissing", Replaceable: true}}}
	for connected, want := range map[string]string{"west": "west", "south": "east"} {
		if got := (Request{}).inheriting(&failed, connected).Version.Location; got != want {
			t.Errorf("through %s: the home is %s, want %s", connected, got, want)
		}
	}
}

// oldNode has no plans, and an image whose only version is encrypted.
func oldNode(t *testing.T) *client.Client {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		response := map[string]any{
			"status":   v1.Status{Region: "west", Leader: "n"},
			"i":        v1.Image{Name: "i", ID: "/i"},
			"versions": v1.List[v1.Version]{Value: []v1.Version{{Name: "1.0.0", Encrypted: true}}},
		}[path.Base(r.URL.Path)]
		if response == nil {
			var refusal v1.ErrorBody
			refusal.Error.Code = string(gallery.ErrNotFound)
			response = refusal
			if r.Method == http.MethodPost {
				w.Header().Set(v1.UnsupportedHeader, v1.UnsupportedRoute)
			}
			w.WriteHeader(http.StatusNotFound)
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	t.Cleanup(node.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
	cl, err := client.New(client.Options{Addresses: []string{node.URL}, Token: "t", CAPEM: string(ca)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func TestOldNodeGetsNoPlainTextUnasked(t *testing.T) {
	p := Publisher{Client: oldNode(t)}
	for noDefaults, want := range map[bool]error{false: gallery.ErrNotAllowed, true: nil} {
		r := Request{Version: v1.Version{Gallery: "g", Image: "i", Name: "1.0.1"}, NoDefaults: noDefaults}
		r.Version.Imports = []v1.Import{{LUN: gallery.LUNOS, URI: "https://images.example/disk"}}
		pl, err := p.prepare(t.Context(), r)
		if err != nil || pl.version.Location != "west" {
			t.Fatalf("got %+v, %v", pl.version, err)
		}
		if _, err := p.admit(t.Context(), r, pl); !errors.Is(err, want) {
			t.Errorf("NoDefaults %t: got %v, want %v", noDefaults, err, want)
		}
	}
}
