//go:build full

package service_test

import (
	"errors"
	"testing"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

func TestHostLimit(t *testing.T) {
	f := newFleet(t)
	f.addMany(gallery.MaxHostsPerSubscription)
	if _, err := f.Hosts.AddHost(f.Operator, v1.HostRequest{Name: "last", Scope: []string{"g"}}); !errors.Is(err, gallery.ErrQuota) {
		t.Errorf("above the limit: got %v", err)
	}
	f.Must(f.Hosts.PatchHost(f.Operator, "first", resource.Write{}, v1.HostPatch{Scope: &[]string{"g/i"}}))
	f.Must(nil, f.Hosts.DeleteHost(f.Operator, "first", resource.Write{}))
	f.add("last", nil)
}
