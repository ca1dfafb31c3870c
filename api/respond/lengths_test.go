package respond

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func TestDecodeChecksTheLengthOfEveryList(t *testing.T) {
	for _, test := range []struct {
		into          any
		form, element string
		limit         int
	}{
		{new(v1.VersionPatch), `{"targetRegions":[LIST]}`, `{}`, 100},
		{new(v1.EstimateRequest), `{"targetRegions":[LIST]}`, `{}`, 100},
		{new(v1.Version), `{"disks":[LIST]}`, `{}`, 65},
		{new(v1.ImagePatch), `{"features":[LIST]}`, `{}`, 32},
		{new(v1.FeedRequest), `{"images":[LIST]}`, `""`, 100},
		{new(v1.UploadRequest), `{"base":[LIST]}`, `""`, maxListLength},
		{new(v1.RestoreChannelRequest), `{"stacks":[{"versions":[LIST]}]}`, `""`, maxListLength},
	} {
		for _, length := range []int{test.limit, test.limit + 1} {
			body := strings.Replace(test.form, "LIST", strings.Repeat(test.element+",", length-1)+test.element, 1)
			err := Decode(httptest.NewRecorder(), httptest.NewRequest("PUT", "/", strings.NewReader(body)), test.into)
			if refused := errors.Is(err, gallery.ErrInvalid); refused != (length > test.limit) {
				t.Errorf("%s with %d entries: %v", test.form, length, err)
			}
		}
	}
	if err := nativeLimits.Check(v1.Signature{Bundle: make([]byte, 2*maxListLength)}); err != nil {
		t.Errorf("bytes count as a list: %v", err)
	}
}
