package state

import (
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
)

// ShortActivityRetention applies in place of gallery.ActivityRetention below feature.LongActivity.
const ShortActivityRetention = 90 * 24 * time.Hour

var (
	activityHeads = &table[gallery.ActivityHead]{name: "activityHead",
		key: func(*gallery.ActivityHead) []byte { return []byte{0} }}
	recentEvents = &table[gallery.Event]{name: "activityEvent",
		key: func(e *gallery.Event) []byte { return number(nil, e.Sequence) }}
	activitySegments = &table[gallery.ActivitySegment]{name: "activitySegment",
		key: func(s *gallery.ActivitySegment) []byte { return number(nil, s.Last) }}
	diagnosticSettings = &table[gallery.DiagnosticSetting]{name: "diagnosticSetting",
		key: func(d *gallery.DiagnosticSetting) []byte { return extensionKey(d.Scope, d.Name) }}
)

// ActivityHead identifies the newest event. It is zero before the first one.
func (v *View) ActivityHead() gallery.ActivityHead {
	if head := find(v, activityHeads, []byte{0}); head != nil {
		return *head
	}
	return gallery.ActivityHead{}
}

// RecentEvents returns the events that follow the last segment, oldest first.
func (v *View) RecentEvents() []*gallery.Event { return list(v, recentEvents, "id", nil) }

// ActivitySegments returns the segments of the activity log, oldest first.
func (v *View) ActivitySegments() []*gallery.ActivitySegment {
	return list(v, activitySegments, "id", nil)
}

// ActivitySegment returns the segment that ends with a sequence number.
func (v *View) ActivitySegment(last uint64) *gallery.ActivitySegment {
	return find(v, activitySegments, number(nil, last))
}

// ExpiredActivity returns the oldest segments and events, up to the first that is still within retention. Dropping them
// leaves no gap in the hash chain.
func (v *View) ExpiredActivity(now time.Time) ([]*gallery.ActivitySegment, []*gallery.Event) {
	cutoff := now.Add(-ShortActivityRetention)
	if c := v.Cluster(); c != nil && c.Version >= feature.LongActivity {
		cutoff = now.Add(-gallery.ActivityRetention)
	}
	segments := v.ActivitySegments()
	for i, s := range segments {
		if !s.Newest.Before(cutoff) {
			return segments[:i], nil
		}
	}
	events := v.RecentEvents()
	for i, e := range events {
		if !e.Time.Before(cutoff) {
			return segments, events[:i]
		}
	}
	return segments, events
}

// DiagnosticSetting returns one diagnostic setting.
func (v *View) DiagnosticSetting(scope, name string) *gallery.DiagnosticSetting {
	return find(v, diagnosticSettings, extensionKey(scope, name))
}

// DiagnosticSettings returns the diagnostic settings of one scope.
func (v *View) DiagnosticSettings(scope string) []*gallery.DiagnosticSetting {
	return list(v, diagnosticSettings, "id", atScopeKey(scope))
}

// AllDiagnosticSettings returns the diagnostic settings of all scopes.
func (v *View) AllDiagnosticSettings() []*gallery.DiagnosticSetting {
	return list(v, diagnosticSettings, "id", nil)
}
