package manage

import "net/http"

// ResumeDownloads serves POST /v1/downloads/resume.
func (h *Handler) ResumeDownloads(r *http.Request) error {
	return h.s.Cluster.ResumeDownloads(r.Context())
}
