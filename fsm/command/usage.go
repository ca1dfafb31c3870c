package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindQuotaPut       Kind = 350
	KindQuotaRemove    Kind = 351
	KindPricesPut      Kind = 352
	KindRetentionApply Kind = 353
)

var usageDefs = []Def{
	declare[QuotaPut, gallery.Quota]("quota.put", feature.QuotaOverrides, byUser),
	declare[QuotaRemove, noValue]("quota.remove", feature.QuotaOverrides, byUser),
	declare[PricesPut, noValue]("prices.put", feature.UsageRecords, byUser),
	declare[RetentionApply, noValue]("retention.apply", feature.Retention, byUser),
}

// QuotaPut overrides a default limit. Its result is the *gallery.Quota.
type QuotaPut struct {
	Quota gallery.Quota `cbor:"1,keyasint"`
}

// QuotaRemove removes an override. It fails with ErrNotFound if there is none.
type QuotaRemove struct {
	Key gallery.QuotaKey `cbor:"1,keyasint"`
}

// PricesPut replaces the price table.
type PricesPut struct {
	Prices gallery.PriceTable `cbor:"1,keyasint"`
}

// RetentionApply shrinks or deletes a version. Apply evaluates the definition's policy again, and fails with
// ErrPrecondition if the policy no longer calls for that action.
type RetentionApply struct {
	Ref gallery.VersionRef      `cbor:"1,keyasint"`
	Do  gallery.RetentionAction `cbor:"2,keyasint"`
}

func (*QuotaPut) Kind() Kind       { return KindQuotaPut }
func (*QuotaRemove) Kind() Kind    { return KindQuotaRemove }
func (*PricesPut) Kind() Kind      { return KindPricesPut }
func (*RetentionApply) Kind() Kind { return KindRetentionApply }

func (c *QuotaPut) Check() error { return c.Quota.Validate() }

func (c *QuotaRemove) Check() error { return (&gallery.Quota{Key: c.Key}).Validate() }

func (c *PricesPut) Check() error { return c.Prices.Validate() }

func (c *RetentionApply) Check() error {
	if c.Do != gallery.RetentionShrink && c.Do != gallery.RetentionDelete {
		return invalid("action", "must be shrink or delete")
	}
	return checkVersionRef(c.Ref)
}

func (c *QuotaPut) Action(Resolver) Action {
	return clusterTarget("quotas", c.Quota.Key.String()).write()
}

func (c *QuotaRemove) Action(Resolver) Action {
	return clusterTarget("quotas", c.Key.String()).delete()
}

func (c *PricesPut) Action(Resolver) Action { return clusterTarget("prices", "default").write() }

func (c *RetentionApply) Action(r Resolver) Action {
	if c.Do == gallery.RetentionDelete {
		return versionTarget(r, c.Ref).delete()
	}
	return versionTarget(r, c.Ref).write()
}

// quotaSince returns the cluster version that introduced the quota that a command names. Older nodes refuse the name.
func quotaSince(c Command) uint32 {
	var name gallery.QuotaName
	switch c := c.(type) {
	case *QuotaPut:
		name = c.Quota.Key.Name
	case *QuotaRemove:
		name = c.Key.Name
	}
	switch name {
	case gallery.QuotaStoredBytes:
		return feature.StoredBytes
	case gallery.QuotaHosts:
		return feature.HostQuota
	}
	return 0
}
