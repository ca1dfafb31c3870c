package main

import (
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/internal/printable"
)

// withheldText describes the revocation and the quarantine of a version, or is empty.
func withheldText(s v1.VersionStatus) string {
	var parts []string
	if r := s.Revocation; r != nil {
		parts = append(parts, "Revoked ("+r.Reason+")")
	}
	if q := s.Quarantine; q != nil {
		parts = append(parts, "Quarantined ("+q.Details+")")
	}
	return strings.Join(parts, ", ")
}

// warnIfWithheld accompanies output that would otherwise present a withheld version as ready.
func (c *cli) warnIfWithheld(s v1.VersionStatus) {
	if text := withheldText(s); text != "" {
		c.warnf("%s/%s/%s: %s", s.Gallery, s.Image, s.Name, text)
	}
}

// watchLines describes a version for status --watch. The first line is withheldText.
func (view statusView) watchLines(s v1.VersionStatus) []string {
	lines := []string{printable.Line(withheldText(s))}
	for _, b := range view.bars(s.Regions) {
		lines = append(lines, b.text())
	}
	return lines
}

// changedLines returns what to print when the watchLines of a version change.
func changedLines(before, after []string) (changed []string) {
	if len(before) > 0 && before[0] != "" && after[0] == "" {
		changed = append(changed, "no longer withheld")
	}
	for _, line := range after {
		if line != "" && !slices.Contains(before, line) {
			changed = append(changed, line)
		}
	}
	return changed
}
