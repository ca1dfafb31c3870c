package describe

import (
	"cmp"
	"slices"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/internal/printable"
)

// Unavailable is what tables call a replica or a version that is Failed only because of an outage.
const Unavailable = "Unavailable"

// OnlyOutage reports whether a version would be complete without its outage, which may be nil.
func OnlyOutage(o *v1.Outage) bool { return o != nil && o.StateOtherwise == "Completed" }

// StateWithOutage returns a version's replication state for a table. o may be nil.
func StateWithOutage(state string, o *v1.Outage) string {
	if o == nil {
		return state
	}
	serves := func(region string) bool { return slices.Contains(o.ServedBy, region) }
	text := "Degraded in " + printable.Abridge(o.Regions, maxListedNames) // each has another replica
	if lost := slices.DeleteFunc(slices.Clone(o.Regions), serves); len(lost) > 0 {
		text = Unavailable + " in " + printable.Abridge(lost, maxListedNames)
	}
	if !OnlyOutage(o) {
		text = o.StateOtherwise + ", " + text
	}
	return text
}

// ServedBy says which regions serve a version during an outage.
func ServedBy(o *v1.Outage) string {
	return "served by " + cmp.Or(printable.Abridge(o.ServedBy, maxListedNames), "no region")
}

// NoteOutages follows a table of versions. It gives each cause once, with the regions that serve those versions.
func NoteOutages(ui *output.Printer, list ...v1.Version) {
	if !ui.PrintsTables() {
		return
	}
	var notes []string
	versions := map[string][]string{}
	for _, v := range list {
		if v.Outage == nil || v.Revocation != nil {
			continue
		}
		note := ServedBy(v.Outage) + "; " + v.Outage.Cause
		if versions[note] == nil {
			notes = append(notes, note)
		}
		versions[note] = append(versions[note], VersionName(v))
	}
	for _, note := range notes {
		ui.Warnf("%s: %s", printable.Abridge(versions[note], 2), note)
	}
}
