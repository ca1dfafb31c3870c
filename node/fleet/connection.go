package fleet

import (
	"cmp"
	"fmt"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/reach"
)

// access is the topic of the addresses and CAs that the hosts of a region are told.
type access struct{ region gallery.RegionName }

func (t access) value(v *state.View) string {
	return fmt.Sprint(v.Region(t.region) != nil, reach.Nodes(v, t.region), reach.CAs(v))
}

// defaultRegion returns the region of a host whose report names none. It does not change when the host fails over.
func (f *Fleet) defaultRegion(v *state.View, host gallery.HostID, known *v1.KnownConnection) gallery.RegionName {
	region := reach.HostRegion(v, host)
	if region == "" && known != nil && len(known.Addresses) > 0 {
		region = reach.RegionAt(v, known.Addresses[0])
	}
	return cmp.Or(region, f.o.Region)
}

// connection returns what an agent that has reported a region should know.
func (f *Fleet) connection(v *state.View, host *gallery.Host, region gallery.RegionName) *v1.Connection {
	if v.Region(region) == nil {
		region = f.o.Region
	}
	return &v1.Connection{Addresses: reach.Addresses(v, host, region), CAs: reach.CAs(v), Region: string(region),
		NodeRegion: string(f.o.Region)}
}
