package gallery

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/internal/digest"
)

// Limits of the activity log.
const (
	ActivityRetention = 400 * 24 * time.Hour
	EventsPerSegment  = 1024
	maxEventText      = 1024 // bytes of a resource id or a note
	maxEventName      = 256  // bytes of any other field
)

// The categories of events.
const (
	CategoryAdministrative = "Administrative" // writes, deletes and actions
	CategorySecurity       = "Security"       // denied requests
	CategoryDataAccess     = "DataAccess"     // reads of disk contents
	CategoryAlert          = "Alert"          // failures and recoveries
	CategoryResourceHealth = "ResourceHealth" // switches of hosts to another version
)

// The outcomes of events.
const (
	EventAccepted  = "Accepted" // a second event follows when the operation ends
	EventSucceeded = "Succeeded"
	EventFailed    = "Failed"
)

// Origin describes the request behind an event.
type Origin struct {
	CallerName    string `cbor:"20,keyasint,omitempty" json:"callerName,omitempty"`
	Address       string `cbor:"21,keyasint,omitempty" json:"address,omitempty"`
	Method        string `cbor:"22,keyasint,omitempty" json:"method,omitempty"`
	CorrelationID string `cbor:"23,keyasint,omitempty" json:"correlationId,omitempty"`
	Note          string `cbor:"24,keyasint,omitempty" json:"note,omitempty"`
}

// Event is one entry of the activity log. It holds no request body, URL or error text, since those can contain secrets.
type Event struct {
	Sequence  uint64    `cbor:"1,keyasint,omitempty" json:"sequence"` // from 1, without gaps
	Time      time.Time `cbor:"2,keyasint" json:"time"`
	Category  string    `cbor:"3,keyasint" json:"category"`
	Operation string    `cbor:"4,keyasint" json:"operation"` // such as Microsoft.Compute/galleries/write
	Resource  string    `cbor:"5,keyasint" json:"resourceId"`
	Status    string    `cbor:"6,keyasint" json:"status"`
	Code      string    `cbor:"7,keyasint,omitempty" json:"code,omitempty"` // why it failed
	Caller    string    `cbor:"8,keyasint,omitempty" json:"caller,omitempty"`
	Count     int       `cbor:"9,keyasint,omitempty" json:"count"` // of identical requests
	Origin
	Previous digest.Digest `cbor:"10,keyasint,omitzero" json:"previousHash"`
	Hash     digest.Digest `cbor:"11,keyasint,omitzero" json:"hash"`
}

// Truncate cuts the fields to their limits and makes them valid UTF-8.
func (o *Origin) Truncate() {
	truncateTexts(maxEventName, &o.CallerName, &o.Address, &o.Method, &o.CorrelationID)
	truncateTexts(maxEventText, &o.Note)
}

// Truncate cuts the fields to their limits and makes them valid UTF-8.
func (e *Event) Truncate() {
	e.Origin.Truncate()
	truncateTexts(maxEventName, &e.Category, &e.Operation, &e.Status, &e.Code, &e.Caller)
	truncateTexts(maxEventText, &e.Resource)
}

func truncateTexts(limit int, texts ...*string) {
	for _, text := range texts {
		if len(*text) > limit {
			*text = strings.Clone((*text)[:limit]) // releases the long original
		}
		*text = strings.ToValidUTF8(*text, "?")
	}
}

// ComputeHash returns the SHA-256 of all other fields, each written as a netstring (docs/operations/activity-log.md).
func (e *Event) ComputeHash() digest.Digest {
	b := make([]byte, 0, 1024)
	for _, field := range []string{e.Previous.String(), strconv.FormatUint(e.Sequence, 10),
		e.Time.UTC().Format(time.RFC3339Nano), e.Category, e.Operation, e.Resource, e.Status, e.Code, e.Caller,
		strconv.Itoa(e.Count), e.CallerName, e.Address, e.Method, e.CorrelationID, e.Note} {
		b = append(strconv.AppendInt(b, int64(len(field)), 10), ':')
		b = append(append(b, field...), ',')
	}
	return digest.Of(b)
}

// Provider returns the namespace of the operation, such as Microsoft.Compute.
func (e *Event) Provider() string {
	provider, _, _ := strings.Cut(e.Operation, "/")
	return provider
}

// ActivityHead identifies the newest event.
type ActivityHead struct {
	Sequence uint64        `cbor:"1,keyasint"`
	Hash     digest.Digest `cbor:"2,keyasint"`
}

// ActivitySegment stands for consecutive events that have moved from the cluster state to a file on each node.
type ActivitySegment struct {
	First  uint64        `cbor:"1,keyasint"`
	Last   uint64        `cbor:"2,keyasint"`
	Oldest time.Time     `cbor:"3,keyasint"`
	Newest time.Time     `cbor:"4,keyasint"`
	Hash   digest.Digest `cbor:"5,keyasint"` // of the last event
}

// SegmentOf describes a non-empty run of events.
func SegmentOf(events []*Event) *ActivitySegment {
	first, last := events[0], events[len(events)-1]
	s := &ActivitySegment{First: first.Sequence, Last: last.Sequence, Oldest: first.Time, Newest: first.Time, Hash: last.Hash}
	for _, e := range events { // batched events arrive late, so times are not ordered
		if e.Time.Before(s.Oldest) {
			s.Oldest = e.Time
		}
		if e.Time.After(s.Newest) {
			s.Newest = e.Time
		}
	}
	return s
}

// InScope reports whether a resource id is the scope or lies below it. Unlike rbac.Covers it accepts malformed ids,
// which refused requests can have.
func InScope(scope, id string) bool {
	return scope == RootScope || strings.HasPrefix(FoldScope(id)+"/", FoldScope(scope)+"/")
}

// DiagnosticSettingType is the ARM resource type of diagnostic settings.
const DiagnosticSettingType = "Microsoft.Insights/diagnosticSettings"

// MaxDiagnosticSettings is the limit for one scope.
const MaxDiagnosticSettings = 5

// EventCategories lists the categories of the activity log.
func EventCategories() []string {
	return []string{CategoryAdministrative, CategorySecurity, CategoryDataAccess, CategoryAlert, CategoryResourceHealth}
}

// CategoryNeedsAlerts reports whether nodes below the cluster version feature.Alerts refuse a category.
func CategoryNeedsAlerts(category string) bool {
	return category == CategoryAlert || category == CategoryResourceHealth
}

// DiagnosticSetting delivers the events of a subscription, or of the whole cluster, to a configured destination.
type DiagnosticSetting struct {
	Scope        string    `cbor:"1,keyasint"`
	Name         string    `cbor:"2,keyasint"`
	Destination  string    `cbor:"3,keyasint"`
	Categories   []string  `cbor:"4,keyasint,omitempty"`
	Wire         []byte    `cbor:"5,keyasint,omitempty"` // the ARM properties as written
	ETag         uint64    `cbor:"6,keyasint,omitempty"`
	Delivered    uint64    `cbor:"7,keyasint,omitempty"` // all matching events up to this sequence number have arrived
	FailingSince time.Time `cbor:"8,keyasint,omitzero"`
}

// ID returns the setting's resource id.
func (d *DiagnosticSetting) ID() string {
	return strings.TrimSuffix(d.Scope, "/") + "/providers/" + DiagnosticSettingType + "/" + d.Name
}

// Validate checks the rules that need no state.
func (d *DiagnosticSetting) Validate() error {
	var f faults
	f.extensionName(d.Name)
	f.unless(d.Scope == RootScope || ValidID(strings.TrimPrefix(d.Scope, "/subscriptions/")), "scope",
		"a diagnostic setting belongs to a subscription or to the root scope")
	f.unless(madeOf(d.Destination, 40, "-"), "properties", "must name a destination")
	for _, c := range d.Categories {
		f.unless(slices.Contains(EventCategories(), c), "properties.logs", "unknown category %.40q", c)
	}
	f.wire(d.Wire)
	return f.err()
}
