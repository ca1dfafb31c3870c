package s3

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"
)

// lifecycleRule is a rule in the XML form of S3 or of Google Cloud Storage.
type lifecycleRule struct {
	// S3
	ID, Status, Prefix string
	FilterPrefix       string         `xml:"Filter>Prefix"`
	AndPrefix          string         `xml:"Filter>And>Prefix"`
	Tags               []lifecycleTag `xml:"Filter>Tag"`
	AndTags            []lifecycleTag `xml:"Filter>And>Tag"`
	LargerThan         int64          `xml:"Filter>ObjectSizeGreaterThan"`
	SmallerThan        int64          `xml:"Filter>ObjectSizeLessThan"`
	AndLargerThan      int64          `xml:"Filter>And>ObjectSizeGreaterThan"`
	AndSmallerThan     int64          `xml:"Filter>And>ObjectSizeLessThan"`
	Expiration         struct {
		Days                     int
		Date                     string
		ExpiredObjectAllVersions bool
	}
	AllVersionsExpiration       struct{ Days int }
	NoncurrentVersionExpiration struct{ NoncurrentDays, NewerNoncurrentVersions int }
	Transitions                 []string `xml:"Transition>StorageClass"`

	// Google Cloud Storage
	Action struct {
		Delete          *struct{}
		SetStorageClass string
	}
	Condition struct {
		IsLive                  *bool
		NumberOfNewerVersions   int
		DaysSinceNoncurrentTime *int
		NoncurrentTimeBefore    string
		DaysSinceCustomTime     *int
		CustomTimeBefore        string
		MatchesPrefix           []struct {
			Text     string   `xml:",chardata"`
			Prefixes []string `xml:"Prefix"`
		}
	}
}

// lifecycleTag limits a rule to objects with a tag. Some servers write an empty element for "no tag".
type lifecycleTag struct{ Key string }

func (t lifecycleTag) isSet() bool { return t.Key != "" }

// lifecycleEffects is what a bucket's rules do to the objects under one prefix.
type lifecycleEffects struct {
	destructive       []string // rules that delete objects or make them unreadable
	tiering           bool     // a rule moves objects to a class that stays readable
	mayArchive        bool     // that class has optional tiers that are offline
	unknownClass      string   // a rule moves objects to this class, which may not stay readable
	expiresNoncurrent bool     // a rule removes the deleted versions of all objects
}

func parseLifecycle(doc []byte, prefix string) (lifecycleEffects, error) {
	var effects lifecycleEffects
	if len(bytes.TrimSpace(doc)) == 0 {
		return effects, nil
	}

	var config struct {
		Rules []lifecycleRule `xml:"Rule"`
	}
	if err := xml.Unmarshal(doc, &config); err != nil {
		return effects, err
	}

	for i, rule := range config.Rules {
		all := slices.ContainsFunc(rule.prefixes(), func(p string) bool { return strings.HasPrefix(prefix, p) })
		some := slices.ContainsFunc(rule.prefixes(), func(p string) bool { return strings.HasPrefix(p, prefix) })
		if strings.EqualFold(rule.Status, "Disabled") || rule.needsMetadata() || (!all && !some) {
			continue
		}

		name := cmp.Or(rule.ID, fmt.Sprintf("#%d", i+1))
		if all && rule.expiresDeleted() {
			effects.expiresNoncurrent = true
		}

		archive := slices.IndexFunc(rule.Transitions, needsRestore)
		unknown := slices.IndexFunc(rule.Transitions, unknownClass)
		switch {
		case rule.noncurrentOnly():
		case rule.deletes():
			effects.destructive = append(effects.destructive, name)
		case archive >= 0:
			effects.destructive = append(effects.destructive, name+" (transition to "+rule.Transitions[archive]+")")
		case unknown >= 0:
			effects.unknownClass = cmp.Or(rule.Transitions[unknown], "(none)")
		case len(rule.Transitions) > 0 || rule.Action.SetStorageClass != "": // every class of Google's is online
			effects.tiering = true
			effects.mayArchive = effects.mayArchive || slices.ContainsFunc(rule.Transitions, hasArchiveTiers)
		}
	}
	return effects, nil
}

func (r lifecycleRule) prefixes() []string {
	if len(r.Condition.MatchesPrefix) == 0 {
		return []string{cmp.Or(r.Prefix, r.FilterPrefix, r.AndPrefix)}
	}
	var prefixes []string
	for _, match := range r.Condition.MatchesPrefix {
		prefixes = append(prefixes, match.Prefixes...)
		if len(match.Prefixes) == 0 {
			prefixes = append(prefixes, strings.TrimSpace(match.Text))
		}
	}
	return prefixes
}

// needsMetadata reports whether a rule matches only objects with a tag or a custom time. Loggia sets neither.
func (r lifecycleRule) needsMetadata() bool {
	return slices.ContainsFunc(slices.Concat(r.Tags, r.AndTags), lifecycleTag.isSet) ||
		r.Condition.DaysSinceCustomTime != nil || r.Condition.CustomTimeBefore != ""
}

func (r lifecycleRule) deletes() bool {
	return r.Expiration.Days > 0 || r.Expiration.Date != "" || r.Expiration.ExpiredObjectAllVersions ||
		r.AllVersionsExpiration.Days > 0 || r.Action.Delete != nil
}

// expiresDeleted reports whether a rule removes deleted objects of every size, however late. Loggia writes a key once, so
// a rule that waits for newer versions never applies.
func (r lifecycleRule) expiresDeleted() bool {
	if max(r.LargerThan, r.SmallerThan, r.AndLargerThan, r.AndSmallerThan) > 0 {
		return false
	}
	if r.Action.Delete != nil {
		return r.Condition.NumberOfNewerVersions == 0
	}
	return r.NoncurrentVersionExpiration.NoncurrentDays > 0 && r.NoncurrentVersionExpiration.NewerNoncurrentVersions == 0
}

func (r lifecycleRule) noncurrentOnly() bool {
	c := r.Condition
	return c.IsLive != nil && !*c.IsLive || c.NumberOfNewerVersions > 0 || c.DaysSinceNoncurrentTime != nil ||
		c.NoncurrentTimeBefore != ""
}

// needsRestore reports whether objects in an S3 storage class must be restored before they can be read.
func needsRestore(class string) bool {
	class = strings.ToUpper(strings.TrimSpace(class))
	return class == "GLACIER" || strings.Contains(class, "ARCHIVE")
}

func hasArchiveTiers(class string) bool {
	return strings.EqualFold(strings.TrimSpace(class), "INTELLIGENT_TIERING")
}

// onlineClasses are the storage classes of AWS and Google whose objects stay readable.
var onlineClasses = []string{"STANDARD", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR", "REDUCED_REDUNDANCY",
	"NEARLINE", "COLDLINE"}

// unknownClass reports whether a class is one that the server's operator has defined. It may be a cloud tier of Ceph,
// which by default deletes the object after the transition.
func unknownClass(class string) bool {
	return !slices.Contains(onlineClasses, strings.ToUpper(strings.TrimSpace(class)))
}
