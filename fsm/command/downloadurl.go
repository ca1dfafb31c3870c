package command

import (
	"time"

	"loggia/gallery"
)

func downloadURLDefs() []Def {
	return from(10,
		def[DownloadURLCreate, *DownloadURLCreate, gallery.DownloadURL](KindDownloadURLCreate, "downloadURL.create"),
		def[DownloadURLRevoke, *DownloadURLRevoke, noValue](KindDownloadURLRevoke, "downloadURL.revoke"),
	)
}

// DownloadURLCreate adds a download URL and removes expired ones. It fails with ErrQuota above gallery.MaxDownloadURLs.
// Its result is the *gallery.DownloadURL.
type DownloadURLCreate struct {
	URL gallery.DownloadURL `cbor:"1,keyasint"` // apply sets CreatedBy, Created and Expires
	TTL time.Duration       `cbor:"2,keyasint"`
}

// DownloadURLRevoke removes download URLs of a version. It fails with ErrNotFound if ID is set and matches none.
type DownloadURLRevoke struct {
	Version    gallery.VersionRef `cbor:"1,keyasint"`
	ID         gallery.AccessID   `cbor:"2,keyasint,omitempty"` // empty for all
	AnyCreator bool               `cbor:"3,keyasint,omitempty"` // otherwise only the caller's own
}

func (*DownloadURLCreate) Kind() Kind { return KindDownloadURLCreate }
func (*DownloadURLRevoke) Kind() Kind { return KindDownloadURLRevoke }

func (c *DownloadURLCreate) Check() error { return c.URL.Validate(c.TTL) }

func (c *DownloadURLRevoke) Check() error {
	if c.ID == "" {
		return nil
	}
	return checkID("id", c.ID)
}

func (c *DownloadURLCreate) Action(r Resolver) Action {
	return versionTarget(r, c.URL.Version).action("createDownloadUrl")
}

func (c *DownloadURLRevoke) Action(r Resolver) Action {
	return versionTarget(r, c.Version).action("revokeDownloadUrl")
}
