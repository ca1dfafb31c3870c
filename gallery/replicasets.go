package gallery

// ReplicaCounts is a number of replicas for each storage class.
type ReplicaCounts struct {
	StandardLRS int `cbor:"1,keyasint,omitempty"`
	StandardZRS int `cbor:"2,keyasint,omitempty"`
	PremiumLRS  int `cbor:"3,keyasint,omitempty"`
}

// Add adds n replicas of a class, by default Standard_LRS. It reports whether the class is supported.
func (c *ReplicaCounts) Add(class StorageClass, n int) bool {
	switch orClass(class) {
	case StandardLRS:
		c.StandardLRS += n
	case StandardZRS:
		c.StandardZRS += n
	case PremiumLRS:
		c.PremiumLRS += n
	default:
		return false
	}
	return true
}

// ReplicaSets splits a target, with its defaults filled in, into one target for each storage class that it uses.
// The region's own class comes first.
func (t TargetRegion) ReplicaSets() []TargetRegion {
	extra := t.Additional
	t.Additional = ReplicaCounts{}
	sets := []TargetRegion{t}
	add := func(class StorageClass, n int) {
		if class == sets[0].StorageClass {
			sets[0].ReplicaCount += n
		} else if n > 0 {
			t.StorageClass = class
			t.ReplicaCount = n
			sets = append(sets, t)
		}
	}
	add(StandardLRS, extra.StandardLRS)
	add(StandardZRS, extra.StandardZRS)
	add(PremiumLRS, extra.PremiumLRS)
	return sets
}

// ReplicaSets returns the replica sets of all target regions.
func (p *PublishingProfile) ReplicaSets() (sets []TargetRegion) {
	for _, t := range p.Targets() {
		sets = append(sets, t.ReplicaSets()...)
	}
	return sets
}

// ReplicasIn returns how many replicas of a class the profile requests in a region.
func (p *PublishingProfile) ReplicasIn(region RegionName, class StorageClass) int {
	t, _ := p.Target(region)
	for _, set := range t.ReplicaSets() {
		if set.StorageClass == class {
			return set.ReplicaCount
		}
	}
	return 0
}

func (f *faults) additionalReplicas(field string, p *PublishingProfile, t TargetRegion, limit int) {
	extra := t.Additional
	if extra == (ReplicaCounts{}) {
		return
	}
	t, _ = p.Target(t.Region)
	total := t.ReplicaCount
	for _, n := range []int{extra.StandardLRS, extra.StandardZRS, extra.PremiumLRS} {
		f.unless(n >= 0 && n <= limit, field, "%d replicas: must be 1 to %d", n, limit)
		total += n
	}
	f.unless(total <= limit, field, "%d replicas in region %q: the limit is %d over all replica sets", total, t.Region, limit)
	f.unless(p.ReplicationMode != ReplicationShallow, field, "a Shallow version has only one replica")
}
