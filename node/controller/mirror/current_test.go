package mirror

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/internal/outgoing"
)

func TestNewerFolderWithoutMatchIsNamed(t *testing.T) {
	old := gnu("old", "Base-39.img")
	for name, c := range map[string]struct {
		list string
		site site
		want string
	}{
		"renamed file":  {"*/SUMS", site{"39/SUMS": old, "40/SUMS": gnu("", "a.img") + gnu("", "b.img"), "41/README": ""}, "/41/"},
		"one-line list": {"*/SUMS", site{"39/SUMS": old, "40/SUMS": gnu("", "a.img"), "40/a.img": ""}, "/40/"},
		"no list":       {"", site{"40/a.img": ""}, "/40/"},
		"common list":   {"SUMS", site{"SUMS": gnu("", "41/a.img") + gnu("old", "39/Base-39.img") + gnu("", "40/a.img")}, "/41/"},
		"no release":    {"", site{"38/a.img": "", "latest/a.img": "", "SHA256SUMS": ""}, ""},
		"listed alias":  {"SUMS", site{"SUMS": gnu("old", "39/Base-39.img") + gnu("", "latest/a.img") + gnu("", "38/a.img")}, ""},
	} {
		c.site["39/Base-39.img"] = "old"
		offer, err := c.site.find(t, gallery.Mirror{URL: "*/Base-*.img", Checksums: c.list})
		named := strings.HasSuffix(offer.PassedOver, c.want) && (offer.PassedOver == "") == (c.want == "")
		if err != nil || offer.File.URL != "39/Base-39.img" || !named {
			t.Errorf("%s: got %+v, %v; want %q passed over", name, offer, err, c.want)
		}
	}
}

func TestErrorsOmitFeedSecret(t *testing.T) {
	const dir = "loggia-feed.00000000-0000-4000-8000-000000000001.hush/"
	for _, m := range []gallery.Mirror{{URL: dir + "d.img"}, {URL: dir + "*.img"}, {URL: dir + "d.img", Checksums: dir + "SUMS"}} {
		if _, err := (site{}).find(t, m); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%+v: %v", m, err)
		}
	}
}

// datedWeb has one file with a date and a list. Without a date, it fails to describe the file.
type datedWeb struct{ date time.Time }

func (datedWeb) Check(...string) error { return nil }

func (datedWeb) ReadAll(context.Context, string, int64) ([]byte, error) {
	return []byte(gnu("", "10.img")), nil
}

func (w datedWeb) Stat(context.Context, string) (outgoing.Info, error) {
	if w.date.IsZero() {
		return outgoing.Info{}, errors.New("connection reset")
	}
	return outgoing.Info{Modified: w.date}, nil
}

func TestLaggingServerIsRefused(t *testing.T) {
	const origin = "https://a.example/"
	then := time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	for name, c := range map[string]struct {
		url, last string
		date      time.Time
		refused   bool
	}{
		"older":               {"10.img", "10.img", then.Add(-time.Second), true},
		"same date":           {"10.img", "10.img", then, false},
		"date unreadable":     {"10.img", "10.img", time.Time{}, true},
		"older, same match":   {"*.img", "10.img", then.Add(-time.Second), true},
		"older, higher match": {"*.img", "9.img", then.Add(-time.Second), false},
	} {
		m := &gallery.Mirror{URL: origin + c.url, Checksums: origin + "SUMS"}
		m.Status = gallery.MirrorStatus{Modified: then, Last: &gallery.MirrorImport{File: gallery.MirrorFile{URL: origin + c.last}}}
		offer, err := findOffer(t.Context(), datedWeb{c.date}, m, func(Offer) bool { return false })
		if err = errors.Join(err, checkNotLagging(m, offer)); (err != nil) != c.refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestSameBuildOnAnotherServerIsNotOlder(t *testing.T) {
	then := time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	m := &gallery.Mirror{URL: "https://b.example/d.img"}
	m.Status = gallery.MirrorStatus{Modified: then, Last: &gallery.MirrorImport{Checksum: "sha256:" + sum256("")}}
	offer := Offer{File: gallery.MirrorFile{URL: m.URL}, Checksum: m.Status.Last.Checksum, Modified: then.Add(-time.Hour)}
	if err := checkNotLagging(m, offer); err != nil {
		t.Error(err)
	}
}

func TestDateOfKnownBuildIsLearned(t *testing.T) {
	then := time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	m := &gallery.Mirror{URL: "https://a.example/10.img", Checksums: "https://a.example/SUMS"}
	if offer, err := findOffer(t.Context(), datedWeb{then}, m, func(Offer) bool { return true }); err != nil || offer.Modified != then {
		t.Errorf("got %+v, %v", offer, err)
	}
}
