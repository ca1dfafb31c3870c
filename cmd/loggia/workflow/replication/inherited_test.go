package replication

import (
	"slices"
	"testing"

	v1 "loggia/api/v1"
)

func TestDefaultWaitLeavesOutInheritedRegions(t *testing.T) {
	offline := func(s *v1.VersionStatus) { s.Regions[1].Offline = true }
	paused := func(s *v1.VersionStatus) { s.Regions[1].Replicas = []v1.Replica{{Paused: &v1.Pause{}}} }
	importing := func(s *v1.VersionStatus) {
		s.Regions[0].Offline, s.Regions[1].Offline = true, true
		s.Imports = []v1.ImportStatus{{}}
	}
	byDefault := Goal{All: true, Default: true}
	inherited := byDefault.Inheriting([]string{"west", "east"})
	for name, c := range map[string]struct {
		goal    Goal
		regions string
		change  func(*v1.VersionStatus)
		met     bool
		failed  []string
	}{
		"offline":         {inherited, "west=Completed east=Unknown", offline, true, nil},
		"offline, failed": {inherited, "west=Completed east=Failed", offline, true, nil},
		"paused":          {inherited, "west=Completed east=Unknown", paused, true, nil},
		"online":          {inherited, "west=Completed east=Unknown", func(*v1.VersionStatus) {}, false, nil},
		"another copies":  {inherited, "west=Replicating east=Unknown", offline, false, nil},
		"another fails":   {inherited, "west=Failed east=Unknown", offline, false, []string{"west"}},
		"not imported":    {inherited, "west=Unknown east=Unknown", importing, false, nil},
		"named region":    {byDefault, "west=Completed east=Unknown", offline, false, nil},
		"named goal":      {Goal{All: true}.Inheriting([]string{"east"}), "west=Completed east=Unknown", offline, false, nil},
	} {
		v, s := targets(c.regions)
		c.change(&s)
		want := c.goal.requirement(v)
		if met, failed := want.met(s), want.failedForGood(s); met != c.met || !slices.Equal(failed, c.failed) {
			t.Errorf("%s: met %t, failed in %q", name, met, failed)
		}
	}
}
