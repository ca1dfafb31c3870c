package doctor

import (
	"testing"
	"time"

	"loggia/api/v1"
)

func TestClusterTime(t *testing.T) {
	for offset, want := range map[time.Duration]string{0: OK, time.Hour: Failed, -time.Hour: Warning} {
		var d doctor
		d.checkClusterTime(t.Context(), nil, v1.Status{ClusterTime: time.Now().Add(offset)})
		if len(d.findings) != 1 || d.findings[0].Status != want {
			t.Errorf("offset %v: %+v, want %s", offset, d.findings, want)
		}
	}
}
