package statuscmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// Azure's scaling guidance for galleries.
const (
	vmsPerReplica      = 20
	productionReplicas = 3
)

const maxAdviseCount = 1_000_000

// regionAdvice compares the replicas of a version in one region with the guidance.
type regionAdvice struct {
	Region        string   `json:"region"`
	Replicas      int      `json:"replicas"` // completed; a zone-redundant replica counts once
	Stores        int      `json:"stores"`   // stores that hold these replicas
	Recommended   int      `json:"recommendedReplicas"`
	ZoneRedundant bool     `json:"zoneRedundant"`
	Advice        []string `json:"advice"` // empty if the region meets the guidance
}

func Advise(env *cli.Env) *cobra.Command {
	var vms, scaleSets int
	var region string
	cmd := &cobra.Command{
		Use:     "advise GALLERY/IMAGE/VERSION",
		GroupID: cli.GroupReplication,
		Args:    cobra.ExactArgs(1),
		Short:   "Check whether a version has enough replicas for a deployment",
		Long: `Compare the replicas in each target region with the guidance: one replica for every 20 VMs that are
created at the same time, one for each scale set, at least 3 for production, and Standard_ZRS where
the region has 3 zones. The command changes nothing.`,
		Example: `  loggia advise prod/debian/latest --vms 200
  loggia advise prod/debian/1.0.0 --vms 60 --scale-sets 2 --region west`,
	}

	cmd.Flags().IntVar(&vms, "vms", 0, "VMs created at the same time in a region, outside scale sets")
	cmd.Flags().IntVar(&scaleSets, "scale-sets", 0, "scale sets created at the same time in a region")
	cmd.Flags().StringVar(&region, "region", "", "check only this region (default: all target regions)")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := input.SplitName(args[0], 3)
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
				all = append(all, advise(r, vms, scaleSets))
			}
		}
		if len(all) == 0 {
			return clierr.Usagef("--region %q: not a target region of %s; it has %s", region, args[0], describe.TargetText(v.TargetRegions))
		}
		return env.UI.Print(all, adviceTable(all))
	})
	return cmd
}

func adviceTable(all []regionAdvice) output.Table {
	t := output.Table{Head: []string{"REGION", "REPLICAS", "STORES", "RECOMMENDED", "ADVICE"}}
	for _, a := range all {
		lines := a.Advice
		if len(lines) == 0 {
			lines = []string{"meets the guidance"}
		}
		t.Add(a.Region, fmt.Sprint(a.Replicas), fmt.Sprint(a.Stores), fmt.Sprint(a.Recommended), lines[0])
		for _, line := range lines[1:] {
			t.Add("", "", "", "", line)
		}
	}
	return t
}

func advise(r v1.RegionStatus, vms, scaleSets int) regionAdvice {
	needed := (vms+vmsPerReplica-1)/vmsPerReplica + scaleSets
	a := regionAdvice{Region: r.Region, Recommended: min(max(needed, productionReplicas), gallery.MaxReplicas), Advice: []string{}}
	add := func(format string, args ...any) { a.Advice = append(a.Advice, fmt.Sprintf(format, args...)) }

	// A replica is complete when all its disks are, in all its zones.
	requested := map[int]bool{}
	incomplete := map[int]bool{}
	stores := map[string]bool{}
	addsStore := map[int]bool{}
	firstZonal := gallery.SlotNumbers(gallery.StandardZRS, 1)[0]
	for _, p := range r.Replicas {
		slot := p.Slot
		if gallery.ClassOfSlot(slot) == gallery.StandardZRS {
			a.ZoneRedundant = true
			slot -= (slot - firstZonal) % gallery.ZonesPerReplica
		}
		requested[slot] = true
		if p.State != string(gallery.ReplicaCompleted) {
			incomplete[slot] = true
		} else if p.Disk == r.Replicas[0].Disk && !stores[p.Store] {
			stores[p.Store] = true
			addsStore[slot] = true
		}
	}
	a.Replicas = len(requested) - len(incomplete)
	a.Stores = len(stores)

	if len(requested) < a.Recommended {
		why := "one per 20 VMs and one per scale set"
		if needed < productionReplicas {
			why = "the minimum for production"
		}
		add("raise the replica count to %d (%s) with loggia version update --regions", a.Recommended, why)
	}
	if needed > gallery.MaxReplicas {
		add("the deployment needs %d replicas, but the limit is %d; deploy in stages", needed, gallery.MaxReplicas)
	}
	if len(incomplete) > 0 {
		add("incomplete or unavailable replicas: %d; see loggia status", len(incomplete))
	}
	if sharing := a.Replicas - len(addsStore); sharing > 0 {
		add("replicas that share a store add no throughput (%d of %d); add stores to the region", sharing, a.Replicas)
	}
	if !a.ZoneRedundant && r.Zones >= gallery.ZonesPerReplica {
		add("the region has %d zones; use Standard_ZRS to survive the loss of one", r.Zones)
	}
	return a
}
