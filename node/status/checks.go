package status

import (
	"fmt"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/internal/textinput"
)

func gcProblems(v *state.View, _ time.Time) []v1.Problem {
	if !v.Cluster().CollectionOff {
		return nil
	}
	return []v1.Problem{{Severity: v1.SeverityWarning, Check: "gc", Subject: "cluster",
		Detail: "garbage collection is off, so deleted data keeps its space",
		Advice: "After a recovery, check that no version is missing. Then run: loggia operator gc on"}}
}

func keyProblems(v *state.View, _ time.Time) (out []v1.Problem) {
	for _, region := range v.Regions() {
		sets := v.UnreadableKeys(region.Name)
		if len(sets) == 0 {
			continue
		}
		key := sets[0].KeyIn(region.Name)
		detail := fmt.Sprintf("node %.8s cannot read encrypted versions: %s", key.ErrorNode, key.Error)
		if len(sets) > 1 {
			detail += fmt.Sprintf(" (%d encryption sets in all)", len(sets))
		}
		out = append(out, v1.Problem{Severity: v1.SeverityFailed, Check: "encryption", Subject: string(region.Name),
			Detail: detail, Advice: "Restore the key file or the access to Vault. If the key is lost and another region " +
				"has the set, install a new key and run: loggia encryption-set rotate NAME"})
	}
	return out
}

func dataDiskProblems(v *state.View, _ time.Time) (out []v1.Problem) {
	for _, n := range v.Nodes("") {
		if disk := n.Health.LowDisk; disk.Total > 0 {
			out = append(out, v1.Problem{Severity: v1.SeverityWarning, Check: "disk", Subject: n.Address,
				Detail: fmt.Sprintf("the data directory's disk is nearly full: %d of %d MiB are free", disk.Free>>20, disk.Total>>20),
				Advice: "Free or add space. A node that cannot write its Raft log stops."})
		}
	}
	return out
}

// backupProblems judges the age by the newest backup of any node, so that one stopped node raises no alarm.
func backupProblems(v *state.View, now time.Time) (out []v1.Problem) {
	const advice = "Check the destination under backups in the node's configuration, and the node's log."
	var last int64
	var interval time.Duration
	for _, n := range v.Nodes("") {
		b := n.Health.Backups
		if b.Error != "" {
			out = append(out, v1.Problem{Severity: v1.SeverityWarning, Check: "backup", Subject: n.Address,
				Detail: "the last scheduled backup failed: " + b.Error, Advice: advice})
		}
		if last = max(last, b.Last); b.Interval > 0 && (interval == 0 || b.Interval < interval) {
			interval = b.Interval
		}
	}
	detail := ""
	switch age := now.Sub(time.Unix(last, 0)); {
	case last == 0 && len(out) > 0:
		detail = "no scheduled backup has succeeded"
	case last > 0 && age > 2*interval+time.Minute:
		detail = fmt.Sprintf("the newest backup is %v old, but the interval is %v",
			textinput.FormatDuration(age.Round(time.Second)), textinput.FormatDuration(interval))
	default:
		return out
	}
	return append(out, v1.Problem{Severity: v1.SeverityFailed, Check: "backup", Subject: "cluster", Detail: detail, Advice: advice})
}
