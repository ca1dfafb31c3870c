package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindGalleryShare Kind = 310
	KindReportFile   Kind = 311
	KindReportDecide Kind = 312
)

var sharingDefs = []Def{
	declare[GalleryShare, noValue]("gallery.share", feature.Sharing, byUser),
	declare[ReportFile, noValue]("report.file", feature.Sharing, byUser),
	declare[ReportDecide, noValue]("report.decide", feature.Sharing, byUser),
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

func (*GalleryShare) Kind() Kind { return KindGalleryShare }
func (*ReportFile) Kind() Kind   { return KindReportFile }
func (*ReportDecide) Kind() Kind { return KindReportDecide }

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
