package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/transfer/chunk"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// maxCommand limits the size of a proposed command, in bytes.
const maxCommand = 32 << 10

// Handler serves the routes of this package. The listener must have verified the caller's certificate. The function
// node returns the id of the calling node.
func Handler(s Service, node func(*http.Request) (gallery.NodeID, error), log *slog.Logger) http.Handler {
	h := &handler{s: s, log: log}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /peer/v1/propose", h.propose)
	mux.HandleFunc("GET "+termPath, func(w http.ResponseWriter, _ *http.Request) {
		respond.JSON(w, http.StatusOK, s.Pong())
	})
	mux.HandleFunc("GET "+linksPath, func(w http.ResponseWriter, _ *http.Request) {
		respond.JSON(w, http.StatusOK, s.OwnLinks())
	})
	mux.HandleFunc("POST "+linksPath, h.exchangeLinks)
	mux.HandleFunc("GET "+versionsPath, func(w http.ResponseWriter, _ *http.Request) {
		respond.JSON(w, http.StatusOK, s.Versions())
	})
	mux.HandleFunc("GET /peer/v1/keys", func(w http.ResponseWriter, _ *http.Request) {
		respond.JSON(w, http.StatusOK, s.InstalledKeys())
	})
	mux.HandleFunc("POST /peer/v1/read-index", h.readIndex)
	mux.HandleFunc("GET /peer/v1/hash", h.hash)
	mux.HandleFunc("GET /peer/v1/reads", h.reads)
	mux.HandleFunc("GET /peer/v1/live", func(w http.ResponseWriter, _ *http.Request) {
		respond.JSON(w, http.StatusOK, s.Live())
	})
	mux.HandleFunc("POST /peer/v1/disks/{disk}/frames", h.frames)
	mux.HandleFunc("GET /peer/v1/disks/{disk}/have", h.have)
	mux.HandleFunc("POST /peer/v1/shares", h.shares)
	mux.HandleFunc("POST "+problemsPath, h.problems)
	forward := http.StripPrefix("/forward", s.Forwarded())

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, err := node(r)
		if err == nil && !s.Member(id) {
			err = &gallery.Error{
				Kind:     gallery.ErrForbidden,
				Op:       "call peer",
				Resource: string(id),
				Message:  "is not a member of this cluster",
			}
		}
		if err != nil {
			respond.Error(log, w, r, err)
			return
		}

		r = r.WithContext(withNode(r.Context(), id))
		// Forwarded requests bypass the mux, which would redirect a client's path that has double slashes.
		if strings.HasPrefix(r.URL.Path, "/forward/") {
			forward.ServeHTTP(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

type handler struct {
	s   Service
	log *slog.Logger
}

type number struct {
	N uint64 `json:"n"`
}

func (h *handler) propose(w http.ResponseWriter, r *http.Request) {
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxCommand))
	if err != nil {
		respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrLimit, Op: "propose", Err: err})
		return
	}
	out, err := h.s.Propose(r.Context(), nodeOf(r.Context()), data)
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	w.Header().Set("Content-Type", "application/cbor")
	_, _ = w.Write(out)
}

func (h *handler) readIndex(w http.ResponseWriter, r *http.Request) {
	i, err := h.s.ReadIndex(r.Context())
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	respond.JSON(w, http.StatusOK, number{i})
}

func (h *handler) hash(w http.ResponseWriter, r *http.Request) {
	i, err := strconv.ParseUint(r.URL.Query().Get("index"), 10, 64)
	if err != nil {
		respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: "index", Message: "must be a number"})
		return
	}
	d, ok := h.s.HashAt(i)
	if !ok {
		respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrNotFound, Op: "state hash", Resource: strconv.FormatUint(i, 10)})
		return
	}
	respond.JSON(w, http.StatusOK, d)
}

func (h *handler) frames(w http.ResponseWriter, r *http.Request) {
	want, err := readWant(r.Body)
	if err != nil {
		respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Message: "want list", Err: err})
		return
	}
	params := readFrameParams(r)
	params.Base = readBase(r.Header, len(want))

	way, err := h.s.Outgoing(r.Context(), nodeOf(r.Context()), params, respond.Stream(w))
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	defer way.Done()

	w.Header().Set("Content-Type", wire.ContentType)
	w.Header().Set("Cache-Control", "no-store")
	out := wire.NewWriter(way)
	if params.Repair {
		err = h.s.RepairFrames(r.Context(), nodeOf(r.Context()), params.Disk, want, out)
	} else if params.Base != nil {
		err = h.s.Deltas(r.Context(), nodeOf(r.Context()), params.Disk, *params.Base, want, out)
	} else {
		// Direct reads would bypass the bandwidth limits, so a limited transfer gets no presigned URLs.
		err = h.s.Frames(r.Context(), nodeOf(r.Context()), params.Disk, want, params.Links && way.Free, out)
	}
	if err == nil {
		err = out.End()
	}

	var busy *replicate.Busy
	if errors.As(err, &busy) {
		_ = out.Error(CodeBusy, busy.After.String())
		return
	}
	if err != nil && r.Context().Err() == nil {
		h.log.Warn("sending frames failed", "disk", r.PathValue("disk"), "peer", nodeOf(r.Context()), "error", err)
		_ = out.Error(string(gallery.KindOf(err)), failure.Detailed(err))
	}
}

func (h *handler) have(w http.ResponseWriter, r *http.Request) {
	var m replicate.Mark
	for name, to := range map[string]*uint64{"epoch": &m.Epoch, "seq": &m.Seq} {
		n, err := strconv.ParseUint(r.URL.Query().Get(name), 10, 64)
		if err != nil {
			respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: "must be a number"})
			return
		}
		*to = n
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(h.s.Have(r.Context(), gallery.DiskID(r.PathValue("disk")), m).Encode())
}

func (h *handler) shares(w http.ResponseWriter, r *http.Request) {
	var in Shares
	if err := respond.Decode(w, r, &in); err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	respond.JSON(w, http.StatusOK, h.s.Shares(nodeOf(r.Context()), in))
}

func readWant(body io.Reader) ([]chunk.ID, error) {
	r := wire.NewReader(body, nil)
	var want []chunk.ID
	for {
		rec, err := r.Next()
		if errors.Is(err, io.EOF) {
			return want, nil
		}
		if err != nil {
			return nil, err
		}
		if rec.Kind != wire.KindChunks {
			return nil, fmt.Errorf("unexpected %s record in a chunk request", rec.Kind)
		}
		want = append(want, rec.IDs...)
		if len(want) > MaxWant {
			return nil, fmt.Errorf("more than %d chunks", MaxWant)
		}
	}
}

type nodeKey struct{}

func withNode(ctx context.Context, id gallery.NodeID) context.Context {
	return context.WithValue(ctx, nodeKey{}, id)
}

// Caller returns the node whose request a Service is serving.
func Caller(ctx context.Context) gallery.NodeID { return nodeOf(ctx) }

// nodeOf returns the calling node, which the handler has put into the context.
func nodeOf(ctx context.Context) gallery.NodeID {
	id, _ := ctx.Value(nodeKey{}).(gallery.NodeID)
	return id
}
