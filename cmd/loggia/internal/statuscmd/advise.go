package statuscmd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

// Azure's scaling guidance for galleries.
const (
	vmsPerReplica      = 20
	productionReplicas = 3
)

const maxAdviseCount = 1_000_000

// vmsPerNode is the largest crowd with which one node is benchmarked.
const vmsPerNode = 1000

// deployment is what the advice is for.
type deployment struct {
	vms, scaleSets int
	encrypted      bool // its readers cannot bypass the nodes
}

// regionAdvice compares the replicas of a version in one region with the guidance.
type regionAdvice struct {
	Region        string   `json:"region"`
	Replicas      int      `json:"replicas"` // completed; a zone-redundant replica counts once
	Stores        int      `json:"stores"`   // stores that hold these replicas
	Recommended   int      `json:"recommendedReplicas"`
	ZoneRedundant bool     `json:"zoneRedundant"`
	Advice        []string `json:"advice"` // empty if the region meets the guidance

	AzureReplicas int    `json:"azureReplicas"`   // by Azure's rule of thumb, which assumes a store for each
	Limit         string `json:"limit,omitempty"` // replicas, stores, cache or nodes; empty if the region meets the guidance
}

func Advise(env *cli.Env) *cobra.Command {
	var vms, scaleSets int
	var region string
	cmd := &cobra.Command{
		Use:     "advise GALLERY/IMAGE/VERSION",
		GroupID: cli.GroupReplication,
		Args:    cobra.ExactArgs(1),
		Short:   "Check what limits a large deployment of a version",
		Long: `Recommend a replica count for each target region, and name what limits the deployment: replicas, stores, the nodes'
cache or the nodes. Only a replica in a store of its own adds throughput, so the count never exceeds the stores.

AZURE is Azure's rule of thumb: one replica for every 20 VMs that are created at the same time, one for each
scale set, and at least 3 for production. The command changes nothing.`,
		Example: `  loggia advise prod/debian/latest --vms 200
  loggia advise prod/debian/1.0.0 --vms 60 --scale-sets 2 --region west`,
	}

	cmd.Flags().IntVar(&vms, "vms", 0, "VMs created at the same time in a region, outside scale sets")
	cmd.Flags().IntVar(&scaleSets, "scale-sets", 0, "scale sets created at the same time in a region")
	cmd.Flags().StringVar(&region, "region", "", "check only this region (default: all target regions)")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[0], 3)
		switch {
		case err != nil:
			return err
		case vms < 0 || vms > maxAdviseCount:
			return clierr.Usagef("--vms %d: must be 0 to %d", vms, maxAdviseCount)
		case scaleSets < 0 || scaleSets > maxAdviseCount:
			return clierr.Usagef("--scale-sets %d: must be 0 to %d", scaleSets, maxAdviseCount)
		case vms+scaleSets == 0:
			return clierr.Usagef("set --vms or --scale-sets to the size of the deployment")
		}

		region := string(gallery.NormalizeRegion(region))
		v, err := cl.Version(cmd.Context(), n[0], n[1], n[2], region)
		if err != nil {
			return err
		}
		status, err := cl.VersionReads(cmd.Context(), n[0], n[1], v.Name)
		if err != nil {
			return err
		}
		warnIfStale(env.UI, status.StateAge)

		var all []regionAdvice
		for _, r := range status.Regions {
			if region == "" || region == r.Region {
				all = append(all, advise(r, deployment{vms, scaleSets, v.Encrypted}))
			}
		}
		if len(all) == 0 {
			return clierr.Usagef("--region %q: not a target region of %s; it has %s", region, args[0], describe.TargetText(v.TargetRegions))
		}
		return env.UI.Print(all, adviceTable(all, env.UI.Redirected()))
	})
	return cmd
}

// adviceTable leaves AZURE and LIMIT out of redirected output, where scripts expect the advice in the fifth column.
func adviceTable(all []regionAdvice, redirected bool) output.Table {
	t := output.Table{Head: []string{"REGION", "REPLICAS", "STORES", "RECOMMENDED", "AZURE", "LIMIT", "ADVICE"}}
	for _, a := range all {
		lines := a.Advice
		if len(lines) == 0 {
			lines = []string{"meets the guidance"}
		}
		t.Add(a.Region, fmt.Sprint(a.Replicas), fmt.Sprint(a.Stores), fmt.Sprint(a.Recommended), fmt.Sprint(a.AzureReplicas),
			printable.Dash(a.Limit), lines[0])
		for _, line := range lines[1:] {
			t.Add("", "", "", "", "", "", line)
		}
	}
	if redirected {
		t.Head = slices.Delete(t.Head, 4, 6)
		for i, row := range t.Rows {
			t.Rows[i] = slices.Delete(row, 4, 6)
		}
	}
	return t
}

// replicaCensus counts a version's replicas in one region. A zone-redundant replica has 3 copies.
type replicaCensus struct {
	requested, incomplete int
	copies                int // of each disk
	stores                int // with a complete copy, for the disk that has the fewest
	sharing               int // complete replicas that add no store
	zonal                 bool
	bytes                 int64 // of one copy of all disks
}

func countReplicas(r v1.RegionStatus) (c replicaCensus) {
	type diskCount struct {
		stores    map[string]bool
		addsStore map[int]bool
		bytes     int64
	}
	requested := map[int]bool{}
	incomplete := map[int]bool{} // a replica is complete when all its disks are, in all its zones
	copies := map[int]bool{}
	disks := map[string]*diskCount{}
	firstZonal := gallery.SlotNumbers(gallery.StandardZRS, 1)[0]
	for _, p := range r.Replicas {
		slot := p.Slot
		if gallery.ClassOfSlot(slot) == gallery.StandardZRS {
			c.zonal = true
			slot -= (slot - firstZonal) % gallery.ZonesPerReplica
		}
		requested[slot] = true
		copies[p.Slot] = true
		d := cmp.Or(disks[p.Disk], &diskCount{stores: map[string]bool{}, addsStore: map[int]bool{}})
		disks[p.Disk] = d
		d.bytes = max(d.bytes, cmp.Or(p.Compressed, p.Total))
		if p.State != string(gallery.ReplicaCompleted) {
			incomplete[slot] = true
		} else if !d.stores[p.Store] {
			d.stores[p.Store] = true
			d.addsStore[slot] = true
		}
	}
	c.requested, c.incomplete = len(requested), len(incomplete)
	c.copies, c.stores = len(copies), len(copies)
	for _, d := range disks {
		c.bytes += d.bytes
		c.stores = min(c.stores, len(d.stores))
		c.sharing = max(c.sharing, c.requested-c.incomplete-len(d.addsStore))
	}
	return c
}

// add appends advice. The first that has a limit determines the region's.
func (a *regionAdvice) add(limit, format string, args ...any) {
	a.Limit = cmp.Or(a.Limit, limit)
	a.Advice = append(a.Advice, fmt.Sprintf(format, args...))
}

func advise(r v1.RegionStatus, d deployment) regionAdvice {
	c := countReplicas(r)
	needed := (d.vms+vmsPerReplica-1)/vmsPerReplica + d.scaleSets
	a := regionAdvice{Region: r.Region, Replicas: c.requested - c.incomplete, Stores: c.stores, ZoneRedundant: c.zonal, Advice: []string{}}
	a.AzureReplicas = min(max(needed, productionReplicas), gallery.MaxReplicas)
	serving := *cmp.Or(r.Serving, &v1.Serving{Stores: max(c.stores, r.Zones)})
	useful := serving.Stores
	if c.zonal {
		useful /= gallery.ZonesPerReplica
	}
	a.Recommended = max(1, min(a.AzureReplicas, useful))

	limit := ""
	if c.stores < needed {
		limit = "replicas"
	}
	if c.incomplete > 0 {
		a.add(limit, "incomplete or unavailable replicas: %d; see loggia status", c.incomplete)
	} else if c.stores < min(c.copies, serving.Stores) {
		a.add(limit, "the replicas use %d of %d stores; run loggia store spread %s", c.stores, serving.Stores, r.Region)
	}
	if c.requested < a.Recommended {
		a.add(limit, "raise the replica count to %d with loggia version update --regions", a.Recommended)
	}
	if c.sharing > 0 && c.copies > serving.Stores {
		a.add("", "replicas that share a store add no throughput (%d of %d); lower the count to %d, or add stores",
			c.sharing, a.Replicas, max(1, useful))
	}
	a.addCapacity(serving, d, needed, c.bytes)
	if !c.zonal && r.Zones >= gallery.ZonesPerReplica {
		a.add("", "the region has %d zones; use Standard_ZRS to survive the loss of one", r.Zones)
	}
	return a
}

// addCapacity names the limit that remains when every store has a replica. needed is the number of stores that the
// deployment takes without a cache.
func (a *regionAdvice) addCapacity(s v1.Serving, d deployment, needed int, bytes int64) {
	direct := s.DirectReads && !d.encrypted
	stores := printable.Count(s.Stores, "store")
	vms := d.vms + d.scaleSets*vmsPerReplica
	switch {
	case needed <= min(s.Stores, gallery.MaxReplicas):
	case s.CacheBytes == nil:
		a.add("stores", "all VMs read from %s; add stores, or set disk_cache.size on the nodes", stores)
	case direct:
		a.add("stores", "direct reads go to %s; add stores, or read through nodes whose disk_cache.size is above %s (pull --links=never)",
			stores, printable.Size(bytes))
	case *s.CacheBytes < bytes:
		a.add("cache", "a node caches only %s, so most VMs read from %s; set disk_cache.size above %s on each node, "+
			"on a disk with that much to spare, or add stores",
			printable.Size(*s.CacheBytes), stores, printable.Size(bytes))
	case needed > s.Nodes:
		a.add("nodes", "the version fits into the cache, so the network and CPUs of %s set the rate; add nodes to deploy faster",
			printable.Count(s.Nodes, "node"))
	}
	if !direct && s.Nodes > 0 && vms > s.Nodes*vmsPerNode {
		a.add("nodes", "plan a node for every %d VMs: use %d nodes, or deploy in stages", vmsPerNode, (vms+vmsPerNode-1)/vmsPerNode)
	}
}
