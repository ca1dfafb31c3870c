package manage

import (
	"context"
	"net/http"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// TakeoverService lets an operator list and take over the changes that a recovery has lost, but that the stores still record.
type TakeoverService interface {
	LaterChanges(ctx context.Context) (v1.LaterChanges, error)
	AdoptKey(ctx context.Context, store gallery.StoreID, domain gallery.Domain) error
}

// ListLaterChanges serves POST /v1/takeover/list.
func (h *Handler) ListLaterChanges(r *http.Request) (v1.LaterChanges, error) {
	return h.s.Takeover.LaterChanges(r.Context())
}

// AdoptLaterKey serves POST /v1/takeover/adopt-key.
func (h *Handler) AdoptLaterKey(r *http.Request, in v1.AdoptKeyRequest) error {
	return h.s.Takeover.AdoptKey(r.Context(), gallery.StoreID(in.Store), gallery.Domain(in.Domain))
}

// DismissLaterChanges serves POST /v1/takeover/dismiss.
func (h *Handler) DismissLaterChanges(r *http.Request, in v1.DismissRequest) error {
	return h.s.Cluster.DismissLaterChanges(r.Context(), in)
}

// TakeoverWrites repeats the lost changes that no ordinary request can.
type TakeoverWrites interface {
	WithdrawVersion(context.Context, v1.WithdrawVersionRequest) error
	RestoreChannel(context.Context, v1.RestoreChannelRequest) error
}

// WithdrawVersion serves POST /v1/takeover/withdraw-version.
func (h *Handler) WithdrawVersion(r *http.Request, in v1.WithdrawVersionRequest) error {
	return h.s.Galleries.WithdrawVersion(r.Context(), in)
}

// RestoreChannel serves POST /v1/takeover/restore-channel.
func (h *Handler) RestoreChannel(r *http.Request, in v1.RestoreChannelRequest) error {
	return h.s.Galleries.RestoreChannel(r.Context(), in)
}

// AdoptionService makes disks from the data of later versions.
type AdoptionService interface {
	AdoptDisk(context.Context, v1.AdoptDiskRequest) (v1.DiskAdoption, error)
}

// AdoptLaterDisk serves POST /v1/takeover/adopt-disk.
func (h *Handler) AdoptLaterDisk(r *http.Request, in v1.AdoptDiskRequest) (v1.DiskAdoption, error) {
	return h.s.Adoption.AdoptDisk(r.Context(), in)
}
