package client

import (
	"context"
	"errors"
	"slices"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
)

func TestDownloadsLeaveTheRegionOnlyInAnOutage(t *testing.T) {
	for _, tc := range []struct {
		home error
		want []int64
	}{
		{gallery.ErrNotFound, []int64{0}},
		{overloadError{}, []int64{0, 0}},
		{gallery.ErrUnavailable, []int64{0, 1}},
	} {
		c, err := New(Options{Addresses: []string{"https://127.0.0.1:1"}, Region: "west",
			Nodes: []v1.NodeAddress{{URL: "https://127.0.0.1:2", Region: "east"}}})
		if err != nil {
			t.Fatal(err)
		}
		var tried []int64
		err = c.Disk("g", "i", "1.0.0", -1).retry(context.Background(), func(node int64) error {
			if tried = append(tried, node); len(tried) == 1 {
				return tc.home
			}
			return nil
		})
		if !slices.Equal(tried, tc.want) || err != nil && !errors.Is(err, gallery.ErrNotFound) {
			t.Errorf("after %T: tried %v, %v", tc.home, tried, err)
		}
	}
}
