package cataloger

import (
	"context"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// judgeKeys compares the region's wrapped key of a domain with those of earlier generations, which are ordered from newest
// to oldest. It reports at most one, and prefers one that the region can unwrap.
func (j *judge) judgeKeys(ctx context.Context, domain gallery.Domain, records []record) {
	own := j.dataKeys.regionKey(domain)
	if own == nil {
		return // keepWhatVersionsNeed keeps them
	}
	_, ownErr := j.keys.Unwrap(ctx, domain, own.Wrapped)

	var chosen *record
	var chosenErr error
	for _, rec := range records {
		if rec.dataKey.Wrapped == own.Wrapped.Ciphertext {
			continue
		}
		if ownErr != nil {
			j.keep[rec.key] = true // even after a dismissal: without it, nothing may decrypt the domain again
		}
		rotated := j.rotatedSince(rec, own)
		if ownErr == nil && !rotated || chosen != nil && chosenErr == nil {
			continue
		}
		_, err := j.keys.Unwrap(ctx, domain, wrappedKey(rec.dataKey))
		if err == nil || rotated && chosen == nil {
			chosen = &rec
			chosenErr = err
		}
	}
	if chosen == nil {
		return
	}

	set := j.view.EncryptionSetOfDomain(domain)
	f := finding(v1.LaterKey, set.Ref.Subscription, set.Ref.String(), "region %s has wrapped its data key with %s, version %.40q",
		own.Region, chosen.dataKey.KeyName, wrappedKey(chosen.dataKey).KeyVersion())
	f.Domain = string(domain)
	f.StoreID = string(j.storeID)
	if chosenErr == nil {
		j.laterKeys[domain] = chosen.dataKey
	} else {
		f.Conflict = "give the region that key, or dismiss it: " + gallery.ErrorText(chosenErr.Error())
	}
	j.report(*chosen, f)
}

// rotatedSince reports whether an entry's wrapped key was made with another key than the cluster's, and after it. An entry
// of release 0.7.0 does not say when it was rotated, so its own time is the upper bound.
func (j *judge) rotatedSince(rec record, own *gallery.RegionKey) bool {
	sameKey := rec.dataKey.KeyName == own.Wrapped.KeyName && wrappedKey(rec.dataKey).KeyVersion() == own.Wrapped.KeyVersion()
	rotated := rec.dataKey.Rotated
	if rotated.IsZero() && rec.writer.Recovered.IsZero() {
		rotated = rec.writer.Time
	}
	return rec.later && !sameKey && !afterRecovery(j.view, own.Rotated) && !rotated.Before(own.Rotated)
}
