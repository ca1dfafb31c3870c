package cataloger

import (
	"context"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// judgeKeys compares the wrapped data key that the cluster state has for a domain in this region with the wrapped keys
// that earlier generations wrote to the catalog. The records are ordered from newest to oldest. It reports at most one
// of them, and prefers one that the region can unwrap.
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
			j.keep[rec.key] = true // even after a dismissal, because this may be the only key that can decrypt the domain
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

// rotatedSince reports whether an entry shows a key rotation that the cluster state lacks: its data key was wrapped
// with a different key than the cluster's, and no earlier. An entry of release 0.7.0 does not record the time of the
// rotation, so the time of the entry serves as an upper bound.
func (j *judge) rotatedSince(rec record, own *gallery.RegionKey) bool {
	sameKey := rec.dataKey.KeyName == own.Wrapped.KeyName && wrappedKey(rec.dataKey).KeyVersion() == own.Wrapped.KeyVersion()
	rotated := rec.dataKey.Rotated
	if rotated.IsZero() && rec.writer.Recovered.IsZero() {
		rotated = rec.writer.Time
	}
	return rec.later && !sameKey && !afterRecovery(j.view, own.Rotated) && !rotated.Before(own.Rotated)
}
