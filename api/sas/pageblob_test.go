package sas

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestRefusedPageWritesChangeNothing(t *testing.T) {
	changed := errors.New("the blob was changed")
	u := Upload{Size: 1024, Write: func(int64, []byte) error { return changed }, Clear: func(int64, int64) error { return changed }}
	for _, c := range []struct{ query, header, value, code string }{
		{"comp=page", "X-Ms-Range", "bytes=1-512", "InvalidPageRange"},
		{"comp=page", "X-Ms-Range", "bytes=0-1023", "InvalidHeaderValue"},
		{"comp=page", "X-Ms-Page-Write", "clear", "InvalidHeaderValue"},
		{"comp=page", "Content-MD5", "AAAA", "Md5Mismatch"},
		{"comp=page", "X-Ms-Content-Crc64", "AAAA", "Crc64Mismatch"},
		{"comp=page", "If-Match", `"other"`, "ConditionNotMet"},
		{"comp=page", "X-Ms-Copy-Source", "elsewhere", "UnsupportedHeader"},
		{"comp=block", "X-Ms-Blob-Type", "BlockBlob", "InvalidOperation"},
		{"", "X-Ms-Blob-Type", "BlockBlob", "InvalidBlobType"},
	} {
		r := httptest.NewRequest("PUT", "/?"+c.query, nil)
		r.Header.Set("Range", "bytes=0-511")
		r.Header.Set("X-Ms-Page-Write", "update")
		r.Header.Set(c.header, c.value)
		var refusal *blobError
		if err := u.serve(httptest.NewRecorder(), r, make([]byte, 512)); !errors.As(err, &refusal) || refusal.Code != c.code {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func FuzzPageRange(f *testing.F) {
	for _, seed := range []string{"bytes=0-511", "bytes=512-511", "bytes=-512-511", "bytes=0--1", "bytes=0-9223372036854775807", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		offset, length, err := parsePageRange(text, 4096)
		if err == nil && (offset < 0 || length <= 0 || offset+length > 4096 || (offset|length)%512 != 0) {
			t.Errorf("%q gives %d bytes at %d", text, length, offset)
		}
	})
}

func TestPageList(t *testing.T) {
	u := Upload{Size: 8192, Extents: func(offset, length int64, add func(int64, int64) error) (err error) {
		for _, x := range [][2]int64{{600, 700}, {1024, 1536}, {4096, 8192}} {
			if from, to := max(x[0], offset), min(x[1], offset+length); from < to {
				err = errors.Join(err, add(from, to-from))
			}
		}
		return err
	}}
	for bounds, want := range map[string]string{"": "[512 1535 4096 8191]", "bytes=0-511": "[]", "bytes=1024-4607": "[1024 1535 4096 4607]",
		"bytes=5120-": "[5120 8191]", "bytes=5120-99999": "[5120 8191]", "bytes=8192-": "refused", "bytes=-5": "refused"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/?comp=pagelist", nil)
		r.Header.Set("X-Ms-Range", bounds)
		got := "refused"
		if u.serve(w, r, nil) == nil {
			_, list, _ := strings.Cut(w.Body.String(), "<PageList>")
			got = fmt.Sprint(regexp.MustCompile(`\d+`).FindAllString(list, -1))
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", bounds, got, want)
		}
	}
}

func TestSetPropertiesCannotResize(t *testing.T) {
	for size, ok := range map[string]bool{"": true, "1024": true, "2048": false} {
		r := httptest.NewRequest("PUT", "/?comp=properties", nil)
		r.Header.Set("X-Ms-Blob-Content-Length", size)
		if err := (&Upload{Size: 1024}).serve(httptest.NewRecorder(), r, nil); (err == nil) != ok {
			t.Errorf("size %q: %v", size, err)
		}
	}
}

func FuzzListRange(f *testing.F) {
	f.Add("bytes=0-9223372036854775807")
	f.Fuzz(func(t *testing.T, text string) {
		if from, to, err := parseListRange(text, 4096); err == nil && (from < 0 || from >= to || to > 4096) {
			t.Errorf("%q gives %d to %d", text, from, to)
		}
	})
}
