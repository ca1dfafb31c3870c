package importer

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/diskformat"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/node/controller/controllertest"
)

func TestMirroredFileOverLimit(t *testing.T) {
	for _, cause := range []error{&gallery.Error{Kind: gallery.ErrQuota}, outgoing.ErrTooLarge, diskformat.ErrTooLarge} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			var downloads atomic.Int32
			r.fetch = func(*gallery.Import) (File, error) {
				downloads.Add(1)
				return nil, cause
			}
			defer r.start()()
			var n uint32
			expect := func(when string, o gallery.ImportOptions, reason gallery.Reason, want int32) {
				t.Helper()
				n++
				v := controllertest.Version(1, here)
				v.Ref.Version.Patch, v.Disks = n, nil
				v.Imports = []gallery.DiskImport{{LUN: gallery.LUNOS, Import: gallery.Import{URI: "https://a.test/x", Options: o,
					ID: gallery.ImportID(fmt.Sprintf("00000000-0000-4000-8000-%012d", n))}}}
				r.Do(&command.VersionPut{Version: v})
				within(time.Second)
				if got, count := r.View().Version(v.Ref).Imports[0].Reason, downloads.Swap(0); got != reason || count != want {
					t.Errorf("%v, %s: %s after %d downloads, want %s after %d", cause, when, got, count, reason, want)
				}
			}
			setQuota := func(name gallery.QuotaName, limit int64) {
				r.Do(&command.QuotaPut{Quota: gallery.Quota{Key: gallery.QuotaKey{Name: name}, Limit: limit}})
			}
			mirrored := gallery.ImportOptions{Mirrored: true, Validator: "a"}
			setQuota(gallery.QuotaStoredBytes, 1<<30)
			expect("first import", mirrored, gallery.ReasonLimitExceeded, 1)
			expect("retry", mirrored, gallery.ReasonLimitExceeded, 0)
			expect("plain import", gallery.ImportOptions{}, gallery.ReasonSourceInvalid, 1)
			expect("another file", gallery.ImportOptions{Mirrored: true, Validator: "b"}, gallery.ReasonLimitExceeded, 1)
			for _, name := range []gallery.QuotaName{gallery.QuotaStoredBytes, gallery.QuotaDiskSize} {
				setQuota(name, 2<<30)
				expect("changed "+string(name), mirrored, gallery.ReasonLimitExceeded, 1)
			}
			within(limitFailureTime)
			expect("a day later", mirrored, gallery.ReasonLimitExceeded, 1)
		})
	}
}
