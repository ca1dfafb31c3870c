package versioncmd

import (
	"fmt"
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

func TestRollbackWarnings(t *testing.T) {
	for _, test := range []struct {
		before, after v1.ChannelRegion
		want          string
	}{
		{v1.ChannelRegion{Version: "2", Previous: "1"}, v1.ChannelRegion{Version: "1"}, ""},
		{v1.ChannelRegion{Version: "1", Pending: "2"}, v1.ChannelRegion{Version: "1"}, "canceled the move to 2"},
		{v1.ChannelRegion{Version: "1"}, v1.ChannelRegion{Version: "1"}, "not being served"},
	} {
		got := rollbackWarnings(v1.Channel{Regions: []v1.ChannelRegion{test.before}}, v1.Channel{Regions: []v1.ChannelRegion{test.after}})
		if (len(got) == 0) != (test.want == "") || !strings.Contains(fmt.Sprint(got), test.want) {
			t.Errorf("from %+v to %+v: got %q, want %q", test.before, test.after, got, test.want)
		}
	}
}
