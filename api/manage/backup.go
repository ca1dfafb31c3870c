package manage

import (
	"context"
	"io"
	"net/http"

	"loggia/api/authn"
	"loggia/api/respond"
)

// BackupService writes a backup of the cluster's state.
type BackupService interface {
	Backup(ctx context.Context, w io.Writer) error
}

// CreateBackup serves POST /v1/backup.
func (h *Handler) CreateBackup(w http.ResponseWriter, r *http.Request) {
	out := &begun{Writer: respond.Stream(w)}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	err := h.o.Backup.Backup(r.Context(), out)
	switch {
	case err == nil:
		who, _ := authn.From(r.Context())
		h.o.Log.Info("backup downloaded; it contains the cluster's secrets", "principal", who.Actor())
	case out.begun: // the status is already sent, so only an aborted connection shows that the backup is incomplete
		h.o.Log.Warn("backup download was interrupted", "error", err)
		panic(http.ErrAbortHandler)
	default:
		respond.Error(h.o.Log, w, r, err)
	}
}

type begun struct {
	io.Writer
	begun bool
}

func (b *begun) Write(p []byte) (int, error) {
	b.begun = true
	return b.Writer.Write(p)
}
