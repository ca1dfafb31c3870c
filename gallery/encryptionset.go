package gallery

import (
	"regexp"
	"strings"
	"time"

	"loggia/internal/digest"
	"loggia/internal/lazyregexp"
)

const (
	// EncryptionSetType is the ARM type of encryption sets.
	EncryptionSetType = "Microsoft.Compute/diskEncryptionSets"
	// MaxEncryptionSets limits the encryption sets of a subscription.
	MaxEncryptionSets = 200
)

// EncryptionSetRef names an encryption set.
type EncryptionSetRef struct {
	GroupRef
	Name string `cbor:"3,keyasint"`
}

// String returns group/name.
func (r EncryptionSetRef) String() string { return string(r.Group) + "/" + r.Name }

// Scope returns the ARM id.
func (r EncryptionSetRef) Scope() string {
	return r.GroupRef.Scope() + "/providers/" + EncryptionSetType + "/" + r.Name
}

// Equal compares two references, ignoring case.
func (r EncryptionSetRef) Equal(other EncryptionSetRef) bool {
	return strings.EqualFold(r.Name, other.Name) && r.GroupRef.Fold() == other.GroupRef.Fold()
}

// Validate checks the names.
func (r EncryptionSetRef) Validate() error {
	var f faults
	f.group(r.GroupRef)
	f.unless(validSnapshot(r.Name), "name", ruleSnapshot)
	return f.err()
}

var (
	encryptionSetID = regexp.MustCompile(`(?i)^/subscriptions/([^/]+)/resourceGroups/([^/]+)/providers/` +
		regexp.QuoteMeta(EncryptionSetType) + `/([^/]+)$`)
	keyURL = lazyregexp.New(`^https://[\w.:-]{1,255}/keys/([0-9A-Za-z][\w.-]{0,126})(/[\w.-]{0,64})?$`)
)

// ParseEncryptionSetID parses the ARM id of an encryption set. field names its place in the request.
func ParseEncryptionSetID(field, id string) (EncryptionSetRef, error) {
	if m := encryptionSetID.FindStringSubmatch(id); m != nil {
		group := GroupRef{Subscription: SubscriptionID(strings.ToLower(m[1])), Group: GroupName(m[2])}
		if ref := (EncryptionSetRef{group, m[3]}); ref.Validate() == nil {
			return ref, nil
		}
	}
	return EncryptionSetRef{}, invalid(field,
		"%.300q: must have the form /subscriptions/ID/resourceGroups/GROUP/providers/%s/NAME", id, EncryptionSetType)
}

// KeyName returns NAME from https://HOST/keys/NAME[/VERSION], or "" if the URL has another form.
func KeyName(url string) string {
	if m := keyURL().FindStringSubmatch(url); m != nil {
		return m[1]
	}
	return ""
}

// EncryptionSet names a key of the regions' key providers. It also owns a deduplication domain and its data key.
type EncryptionSet struct {
	Ref        EncryptionSetRef  `cbor:"1,keyasint"`
	Domain     Domain            `cbor:"2,keyasint"`
	Location   RegionName        `cbor:"3,keyasint"`
	KeyURL     string            `cbor:"4,keyasint"` // never fetched; see KeyName
	AutoRotate bool              `cbor:"5,keyasint,omitempty"`
	Tags       map[string]string `cbor:"6,keyasint,omitempty"`
	Wire       []byte            `cbor:"7,keyasint,omitempty"`

	// Apply maintains the remaining fields.
	ETag        uint64        `cbor:"8,keyasint,omitempty"`
	Revision    uint64        `cbor:"9,keyasint,omitempty"` // log index at which KeyURL got its value
	Fingerprint digest.Digest `cbor:"10,keyasint,omitzero"` // of the data key; zero until a region has generated it
	Keys        []RegionKey   `cbor:"11,keyasint,omitempty"`
}

// RegionKey is one region's copy of a data key.
type RegionKey struct {
	Region RegionName       `cbor:"1,keyasint"`
	Set    EncryptionSetRef `cbor:"2,keyasint"` // whose key must wrap it
	// Wrapped is outdated, but still usable, while its revision is not that of Set.
	Wrapped   WrappedKey `cbor:"3,keyasint,omitzero"`
	Rotated   time.Time  `cbor:"4,keyasint,omitzero"` // when Wrapped was last replaced
	Error     string     `cbor:"5,keyasint,omitempty"`
	ErrorNode NodeID     `cbor:"6,keyasint,omitempty"` // which reported Error
	// Unreadable means that Error is about unwrapping, so reads fail. Other errors only block a rotation.
	Unreadable bool `cbor:"7,keyasint,omitempty" since:"11"`
}

// WrappedKey is a data key that a key provider has encrypted.
type WrappedKey struct {
	Revision   uint64 `cbor:"1,keyasint"`
	KeyName    string `cbor:"2,keyasint"`
	Ciphertext string `cbor:"3,keyasint"` // PROVIDER:VERSION:BASE64
}

// KeyVersion returns PROVIDER:VERSION.
func (w WrappedKey) KeyVersion() string {
	return w.Ciphertext[:max(0, strings.LastIndexByte(w.Ciphertext, ':'))]
}

// KeyIn returns the element of Keys for a region, or nil.
func (s *EncryptionSet) KeyIn(region RegionName) *RegionKey {
	for i := range s.Keys {
		if s.Keys[i].Region == region {
			return &s.Keys[i]
		}
	}
	return nil
}

// Validate checks the fields that a user sets.
func (s *EncryptionSet) Validate() error {
	if err := s.Ref.Validate(); err != nil {
		return err
	}
	var f faults
	f.unless(s.Domain.Encrypted(), "domain", "must be an encrypted domain")
	f.region("location", s.Location)
	f.unless(KeyName(s.KeyURL) != "", "properties.activeKey.keyUrl",
		"must have the form https://HOST/keys/NAME[/VERSION], with a name of 1 to 127 letters, digits, '.', '_' and '-'")
	f.tags(s.Tags)
	f.wire(s.Wire)
	return f.err()
}

const uuidLength = 36

// EncryptedDomain returns the domain of a tenant's encryption set with the given UUID.
func EncryptedDomain(tenant TenantID, uuid string) Domain { return Domain(string(tenant) + "-" + uuid) }

// Tenant returns the tenant that owns the domain.
func (d Domain) Tenant() TenantID { return TenantID(d[:min(len(d), uuidLength)]) }

// Encrypted reports whether the domain belongs to an encryption set.
func (d Domain) Encrypted() bool {
	return len(d) > uuidLength && d[uuidLength] == '-' && ValidID(string(d.Tenant())) && ValidID(string(d[uuidLength+1:]))
}

// DiskEncryption assigns an encryption set to one disk of a version in one region. The set in the version's location
// selects the domain and thus the data key. The sets in other regions only wrap that key.
type DiskEncryption struct {
	Region RegionName       `cbor:"1,keyasint"`
	LUN    int              `cbor:"2,keyasint"`
	Set    EncryptionSetRef `cbor:"3,keyasint"`
}

// Encrypted reports whether any disk of the version is encrypted.
func (v *ImageVersion) Encrypted() bool { return len(v.Encryption) > 0 }

// EncryptionSet returns the set of a disk in a region. A data disk without its own uses that of the OS disk.
func (v *ImageVersion) EncryptionSet(region RegionName, lun int) (set EncryptionSetRef, ok bool) {
	for _, e := range v.Encryption {
		if e.Region == region && e.LUN == lun {
			return e.Set, true
		}
		if e.Region == region && e.LUN == LUNOS {
			set, ok = e.Set, true
		}
	}
	return set, ok
}

// EncryptionSetID returns the ARM id of a disk's set in the version's location, or "".
func (v *ImageVersion) EncryptionSetID(lun int) string {
	if set, ok := v.EncryptionSet(v.Location, lun); ok {
		return set.Scope()
	}
	return ""
}
