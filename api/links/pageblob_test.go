package links

import (
	"errors"
	"net/http/httptest"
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
