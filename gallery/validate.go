package gallery

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"
)

// Limits of free text and of lists, in bytes or elements.
const (
	MaxText       = 4096 // descriptions, URIs
	MaxTags       = 50
	MaxTagKey     = 512
	MaxTagValue   = 256
	maxZone       = 64
	maxAddress    = 256
	maxStoreName  = 63
	maxTokenName  = 128
	maxCACert     = 8 << 10
	maxFeatures   = 32
	maxFeature    = 256
	maxDiskTypes  = 16
	maxPublisher  = 128
	maxOffer      = 64
	maxPlanMember = 128
)

// text checks that s is valid UTF-8 of at most limit bytes.
func (f *faults) text(field, s string, limit int) {
	f.unless(len(s) <= limit && utf8.ValidString(s), field, "at most %d bytes of UTF-8", limit)
}

func (f *faults) id(field, s string) {
	f.unless(ValidID(s), field, "must be a lowercase UUID, such as 3f2b8c1e-5d4a-4b6f-9c7e-1a2b3c4d5e6f")
}

func (f *faults) region(field string, r RegionName) {
	f.unless(r.valid(), field, ruleRegion)
}

func (f *faults) oneOf(field, s string, of ...string) {
	for _, v := range of {
		if s == v {
			return
		}
	}
	f.add(field, "must be one of %s", strings.TrimPrefix(strings.Join(of, ", "), ", ")) // "" comes first if allowed
}

func (f *faults) tags(tags map[string]string) {
	if len(tags) > MaxTags {
		f.add("tags", "at most %d", MaxTags)
		return
	}
	bad := false
	for k, v := range tags {
		bad = bad || k == "" || len(k) > MaxTagKey || len(v) > MaxTagValue || !utf8.ValidString(k) || !utf8.ValidString(v)
	}
	f.unless(!bad, "tags", "names must have 1 to %d bytes and values at most %d", MaxTagKey, MaxTagValue)
}

// wire checks that b is empty or valid JSON of at most MaxWire bytes.
func (f *faults) wire(b []byte) {
	f.unless(len(b) <= MaxWire && (len(b) == 0 || json.Valid(b)), "properties",
		"additional properties must be JSON of at most %d bytes", MaxWire)
}

// Validate checks the rules that do not depend on other rows.
func (c *Cluster) Validate() error {
	var f faults
	f.id("id", string(c.ID))
	f.id("tenant", string(c.Tenant))
	f.id("subscription", string(c.Subscription))
	f.unless(len(c.CACert) <= maxCACert, "caCert", "must be at most %d bytes", maxCACert)
	f.unless(len(c.CAKey) <= maxCACert, "caKey", "must be at most %d bytes", maxCACert)
	return f.err()
}

// Validate checks the rules that do not depend on other rows.
func (r *Region) Validate() error {
	var f faults
	f.region("name", r.Name)
	f.text("display", r.Display, 2*MaxRegionName)
	return f.err()
}

// Valid reports whether s is a state of a store.
func (s StoreState) Valid() bool {
	return s == StoreOK || s == StoreFull || s == StoreUnavailable || s == StoreForbidden
}

// Validate checks the rules that do not depend on other rows.
func (s *Store) Validate() error {
	var f faults
	f.id("id", string(s.ID))
	f.region("region", s.Region)
	f.unless(madeOf(s.Name, maxStoreName, "._-"), "name", "must be 1 to %d letters, digits, '.', '_' and '-'", maxStoreName)
	f.text("zone", s.Zone, maxZone)
	f.oneOf("class", string(s.Class), string(ClassStandard), string(ClassPremium))
	f.oneOf("kind", string(s.Kind), string(KindFilesystem), string(KindS3))
	f.text("location", s.Location, MaxText)
	f.unless(s.State == "" || s.State.Valid(), "state", "ok, full, unavailable or forbidden")
	f.text("reason", s.Reason, MaxLastError)
	f.unless(s.Capacity.Total >= 0 && s.Capacity.Free >= 0 && s.Capacity.Reserve >= 0, "capacity", "not negative")
	f.unless(len(s.Abilities) <= MaxAbilities && (len(s.Abilities) == 0 || json.Valid(s.Abilities)),
		"abilities", "JSON of at most %d bytes", MaxAbilities)
	for _, a := range s.Access {
		f.access(a)
	}
	return f.err()
}

// Validate checks the rules that do not depend on other rows.
func (n *Node) Validate() error {
	var f faults
	f.id("id", string(n.ID))
	f.region("region", n.Region)
	f.text("zone", n.Zone, maxZone)
	f.unless(n.Address != "" && len(n.Address) <= maxAddress, "address", "host:port of at most %d bytes", maxAddress)
	f.text("address", n.Address, maxAddress)
	f.text("gossipAddress", n.GossipAddress, maxAddress)
	f.unless(n.Seat.Valid(), "seat", "voter, standby or witness")
	f.text("version", n.Version, maxZone)
	return f.err()
}

// Validate checks the rules that do not depend on other rows.
func (t *AccessToken) Validate() error {
	var f faults
	f.id("id", string(t.ID))
	f.unless(!t.Hash.IsZero(), "hash", "required")
	f.unless(t.Name != "" && len(t.Name) <= maxTokenName && utf8.ValidString(t.Name), "name",
		"must be 1 to %d bytes", maxTokenName)
	f.text("principal", t.Principal, maxAddress)
	if t.Owner != "" {
		f.id("owner", string(t.Owner))
	}
	return f.err()
}

// MaxJoinUses limits how many nodes one join token admits.
const MaxJoinUses = 1000

// Validate checks the rules that do not depend on other rows.
func (t *JoinToken) Validate() error {
	var f faults
	f.id("id", string(t.ID))
	f.unless(!t.Hash.IsZero(), "hash", "required")
	f.region("region", t.Region)
	f.text("zone", t.Zone, maxZone)
	f.unless(t.Seat.Valid(), "seat", "voter, standby or witness")
	f.unless(!t.Expires.IsZero(), "expires", "required")
	f.unless(t.Uses >= 1 && t.Uses <= MaxJoinUses, "uses", "must be 1 to %d", MaxJoinUses)
	return f.err()
}

// Limits per subscription and region, as in Azure.
const (
	MaxGalleries   = 100
	MaxDefinitions = 1000
	MaxVersions    = 10000
)

// Limits that apply across all regions.
const (
	MaxAppVersions     = 300 // of one application definition; Azure's limit
	MaxVersionReplicas = 100 // per version, over all regions; replaced by MaxReplicas in cluster version 10
	MaxResourceGroups  = 980 // of one subscription; Azure's limit
	MaxSnapshots       = 50000
	MaxAssignments     = 4000 // in one subscription; Azure's limit
)

// Limits of a tenant or the cluster.
const (
	MaxRoles   = 5000
	MaxIssuers = 32
)

// faults collects validation failures, so that one error can report all of them.
type faults struct {
	kind   Kind
	fields []string
	rules  []string
}

// add records that field (a JSON path) violates a rule.
func (f *faults) add(field, rule string, args ...any) {
	f.fields = append(f.fields, field)
	f.rules = append(f.rules, fmt.Sprintf(rule, args...))
}

// unless records a violation if ok is false.
func (f *faults) unless(ok bool, field, rule string, args ...any) {
	if !ok {
		f.add(field, rule, args...)
	}
}

// err returns nil, or one *Error of f.kind (ErrInvalid by default). Its Field is that of the first violation. Its
// message is the rule, or a list of "field: rule" if there are several.
func (f *faults) err() error {
	if len(f.fields) == 0 {
		return nil
	}
	e := &Error{Kind: ErrInvalid, Field: f.fields[0], Message: f.rules[0]}
	if f.kind != "" {
		e.Kind = f.kind
	}
	if len(f.fields) > 1 {
		all := make([]string, len(f.fields))
		for i := range all {
			all[i] = f.fields[i] + ": " + f.rules[i]
		}
		e.Message = strings.Join(all, "; ")
	}
	return e
}

const ruleImmutable = "cannot be changed after creation"

// same records a violation if an immutable field has changed.
func (f *faults) same(ok bool, field string) { f.unless(ok, field, ruleImmutable) }
