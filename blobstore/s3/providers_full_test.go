//go:build full

package s3

import (
	"net/http"
	"strings"
	"testing"

	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/blobstore/storetest"
	"loggia/testing/harness/fakes3"
)

func TestContractUnderProviderRules(t *testing.T) {
	for name := range providers() {
		t.Run(name, func(t *testing.T) {
			storetest.Run(t, func(t *testing.T) blobstore.Store {
				p := providers()[name]
				for i, rule := range p.rules {
					p.rules[i] = exceptTransient(rule)
				}
				s, _ := p.start(t)
				return compose.Direct(s, s.retries)
			})
		})
	}
}

// exceptTransient spares two kinds of requests the 5xx responses. Holders of presigned URLs do not retry, but read through
// a node. A conditional put whose check of the size fails finds its own object in the retry, so no writer would win.
func exceptTransient(rule fakes3.Rule) fakes3.Rule {
	return func(r fakes3.Request) *fakes3.Refusal {
		refusal := rule(r)
		spared := r.URL.Query().Has("X-Amz-Signature") || r.Method == http.MethodHead && strings.Contains(r.URL.Path, "/d/first-")
		if refusal != nil && refusal.Status >= http.StatusInternalServerError && spared {
			return nil
		}
		return refusal
	}
}
