package outgoing

import (
	"net/http"
	"testing"
	"time"
)

func TestFixedDatesProveNothing(t *testing.T) {
	const derived, hash = `"1-40000"`, `"9e107d9d372bb6826bd81d3542a419d6"`
	for _, c := range []struct {
		date, etag         string
		validator, ordered bool
	}{
		{"2024-05-06T07:08:09Z", "", true, true},
		{"2024-05-06T07:08:09Z", derived, true, true},
		{"1970-01-01T00:00:01Z", "", false, false},
		{"1970-01-01T00:00:00Z", derived, false, false},
		{"1970-01-01T00:00:01Z", hash, true, false},
		{"1985-10-26T08:15:00Z", derived, false, false},
		{"2010-01-01T00:00:00Z", derived, false, true},
		{"2999-01-02T03:04:05Z", "", false, false},
	} {
		date, err := time.Parse(time.RFC3339, c.date)
		if err != nil {
			t.Fatal(err)
		}
		header := http.Header{"Last-Modified": {date.Format(http.TimeFormat)}, "Etag": {c.etag}}
		info := InfoOf(&http.Response{Header: header, Request: &http.Request{}})
		if (info.Validator != "") != c.validator || info.Modified.Equal(date) != c.ordered {
			t.Errorf("%+v: got %+v", c, info)
		}
	}
}
