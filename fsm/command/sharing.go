package command

import "loggia/gallery"

// The kinds of sharing, moderation and restricted regions.
const (
	KindGalleryShare    Kind = 310
	KindReportFile      Kind = 311
	KindReportDecide    Kind = 312
	KindRegionRestrict  Kind = 313
	KindRegionAccessPut Kind = 314
)

func sharingDefs() []Def {
	return from(10,
		def[GalleryShare, *GalleryShare, noValue](KindGalleryShare, "gallery.share"),
		def[ReportFile, *ReportFile, noValue](KindReportFile, "report.file"),
		def[ReportDecide, *ReportDecide, noValue](KindReportDecide, "report.decide"),
		def[RegionRestrict, *RegionRestrict, noValue](KindRegionRestrict, "region.restrict"),
		def[RegionAccessPut, *RegionAccessPut, gallery.RegionAccess](KindRegionAccessPut, "regionAccess.put"),
	)
}

// GalleryShare changes who a gallery is shared with. It fails with ErrNotAllowed if that would share an encrypted
// version.
type GalleryShare struct {
	Ref    gallery.GalleryRef    `cbor:"1,keyasint"`
	Update gallery.SharingUpdate `cbor:"2,keyasint"`
	GUID   string                `cbor:"3,keyasint"` // for the public name, if the gallery needs one
	If     Precondition          `cbor:"4,keyasint,omitzero"`
}

// ReportFile adds or replaces the principal's report about a community version.
type ReportFile struct {
	Version   gallery.VersionRef `cbor:"1,keyasint"`
	PublicID  string             `cbor:"2,keyasint"`
	Violation gallery.Violation  `cbor:"3,keyasint"`
}

// ReportDecide quarantines a version. Without Quarantine it deletes the reports and lifts any quarantine.
type ReportDecide struct {
	Version    gallery.VersionRef `cbor:"1,keyasint"`
	PublicID   string             `cbor:"2,keyasint"`
	Quarantine *gallery.Violation `cbor:"3,keyasint,omitempty"`
}

// RegionRestrict sets whether subscriptions need approval for a region.
type RegionRestrict struct {
	Region     gallery.RegionName `cbor:"1,keyasint"`
	Restricted bool               `cbor:"2,keyasint,omitempty"`
}

// RegionAccessPut records a request (Pending) or a decision. A request does not undo an approval.
// Its result is the *gallery.RegionAccess.
type RegionAccessPut struct {
	Access gallery.RegionAccess `cbor:"1,keyasint"`
}

func (*GalleryShare) Kind() Kind    { return KindGalleryShare }
func (*ReportFile) Kind() Kind      { return KindReportFile }
func (*ReportDecide) Kind() Kind    { return KindReportDecide }
func (*RegionRestrict) Kind() Kind  { return KindRegionRestrict }
func (*RegionAccessPut) Kind() Kind { return KindRegionAccessPut }

func (c *GalleryShare) Check() error {
	return first(checkRef(c.Ref), c.Update.Validate(), checkID("guid", c.GUID))
}

func (c *ReportFile) Check() error { return first(checkVersionRef(c.Version), c.Violation.Validate()) }

func (c *ReportDecide) Check() error {
	if c.Quarantine == nil {
		return checkVersionRef(c.Version)
	}
	return first(checkVersionRef(c.Version), c.Quarantine.Validate())
}

func (c *RegionRestrict) Check() error { return checkRegion("region", c.Region) }

func (c *RegionAccessPut) Check() error { return c.Access.Validate() }

func (c *GalleryShare) Action(r Resolver) Action {
	return galleryTarget(r, c.Ref, gallery.DefaultGroup).action("share")
}

// reportTarget is outside the publisher's subscription: its locks must not block moderation, and its activity log
// must not name the reporter.
func reportTarget(publicID string) Target { return clusterTarget("reports", "default"+publicID) }

func (c *ReportFile) Action(Resolver) Action { return reportTarget(c.PublicID).write() }

func (c *ReportDecide) Action(Resolver) Action {
	if c.Quarantine == nil {
		return reportTarget(c.PublicID).delete()
	}
	return reportTarget(c.PublicID).action("quarantine")
}

func (c *RegionRestrict) Action(Resolver) Action {
	if c.Restricted {
		return clusterTarget("regions", c.Region).action("restrict")
	}
	return clusterTarget("regions", c.Region).action("unrestrict")
}

func (c *RegionAccessPut) Action(Resolver) Action {
	target := clusterTarget("regions", c.Access.Region).child("access", string(c.Access.Subscription))
	switch c.Access.State {
	case gallery.RegionAccessApproved:
		return target.action("approve")
	case gallery.RegionAccessDenied:
		return target.action("deny")
	}
	return target.action("request")
}
