// Package backup serves backups of the cluster's state.
package backup

import (
	"context"
	"io"
	"log/slog"
	"net/http"

	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/respond"
)

// Service is what the handler asks of the node.
type Service interface {
	Backup(ctx context.Context, w io.Writer) error
}

// Handler serves POST /v1/backup.
func Handler(s Service, guard *authz.Guard, log *slog.Logger) http.Handler {
	mux := guard.Mux()
	mux.HandleFunc(http.MethodPost, "/v1/backup", func(w http.ResponseWriter, r *http.Request) {
		out := &begun{Writer: respond.Stream(w)}
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Cache-Control", "no-store")
		err := s.Backup(r.Context(), out)
		switch {
		case err == nil:
			who, _ := authn.From(r.Context())
			log.Info("backup downloaded; it contains the cluster's secrets", "principal", who.Actor())
		case out.begun: // only a connection that breaks off says that this is not all
			log.Warn("backup download was interrupted", "error", err)
			panic(http.ErrAbortHandler)
		default:
			respond.Error(log, w, r, err)
		}
	})
	return mux
}

type begun struct {
	io.Writer
	begun bool
}

func (b *begun) Write(p []byte) (int, error) {
	b.begun = true
	return b.Writer.Write(p)
}
