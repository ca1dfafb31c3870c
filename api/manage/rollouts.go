package manage

import (
	"context"
	"net/http"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// RolloutService steers what hosts get.
type RolloutService interface {
	StartRollout(context.Context, resource.ChannelRef, resource.Write, v1.WaveRolloutRequest) (v1.WaveRollout, error)
	StopRollout(context.Context, resource.ChannelRef, resource.Write, gallery.RolloutState) (v1.WaveRollout, error)
	AbortRollout(ctx context.Context, ref resource.ChannelRef, w resource.Write, reason string) (v1.WaveRollout, error)
	ResumeRollout(context.Context, resource.ChannelRef, resource.Write, v1.RolloutResume) (v1.WaveRollout, error)
	PromoteRollout(context.Context, resource.ChannelRef, resource.Write, v1.RolloutPromotion) (v1.WaveRollout, error)
	WaveRollout(context.Context, resource.ChannelRef) (v1.WaveRollout, error)
	WaveRollouts(context.Context) ([]v1.WaveRollout, error)
	PinHost(ctx context.Context, name, image string, in *v1.HostPinRequest) (v1.Host, error)
	RetryHost(ctx context.Context, name string) (v1.Host, error)
}

func changeRollout[In any](r *http.Request, in In,
	change func(context.Context, resource.ChannelRef, resource.Write, In) (v1.WaveRollout, error)) (v1.WaveRollout, error) {
	ref, write, err := parseWrite(r, channelRef)
	if err != nil {
		return v1.WaveRollout{}, err
	}
	return change(r.Context(), ref, write, in)
}

// StartRollout serves POST .../channels/{channel}/rollout.
func (h *Handler) StartRollout(r *http.Request, in v1.WaveRolloutRequest) (v1.WaveRollout, error) {
	return changeRollout(r, in, h.s.Hosts.StartRollout)
}

// PauseRollout serves POST .../rollout/pause.
func (h *Handler) PauseRollout(r *http.Request) (v1.WaveRollout, error) {
	return changeRollout(r, gallery.RolloutPaused, h.s.Hosts.StopRollout)
}

// AbortRollout serves POST .../rollout/abort.
func (h *Handler) AbortRollout(r *http.Request) (v1.WaveRollout, error) {
	return changeRollout(r, r.URL.Query().Get("reason"), h.s.Hosts.AbortRollout)
}

// ResumeRollout serves POST .../rollout/resume.
func (h *Handler) ResumeRollout(r *http.Request, in v1.RolloutResume) (v1.WaveRollout, error) {
	return changeRollout(r, in, h.s.Hosts.ResumeRollout)
}

// PromoteRollout serves POST .../rollout/promote.
func (h *Handler) PromoteRollout(r *http.Request, in v1.RolloutPromotion) (v1.WaveRollout, error) {
	return changeRollout(r, in, h.s.Hosts.PromoteRollout)
}

// GetWaveRollout serves GET .../channels/{channel}/rollout.
func (h *Handler) GetWaveRollout(r *http.Request) (v1.WaveRollout, error) {
	return get(r, channelRef, h.s.Hosts.WaveRollout, unchanged)
}

// ListWaveRollouts serves GET /v1/wave-rollouts.
func (h *Handler) ListWaveRollouts(r *http.Request) (v1.List[v1.WaveRollout], error) {
	rollouts, err := h.s.Hosts.WaveRollouts(r.Context())
	return list(rollouts), err
}

// PinHost serves PUT /v1/hosts/{host}/pins/{g}/{i}.
func (h *Handler) PinHost(r *http.Request, in v1.HostPinRequest) (v1.Host, error) {
	return h.s.Hosts.PinHost(r.Context(), r.PathValue("host"), r.PathValue("g")+"/"+r.PathValue("i"), &in)
}

// UnpinHost serves DELETE /v1/hosts/{host}/pins/{g}/{i}.
func (h *Handler) UnpinHost(r *http.Request) (v1.Host, error) {
	return h.s.Hosts.PinHost(r.Context(), r.PathValue("host"), r.PathValue("g")+"/"+r.PathValue("i"), nil)
}

// RetryHost serves POST /v1/hosts/{host}/retry.
func (h *Handler) RetryHost(r *http.Request) (v1.Host, error) {
	return h.s.Hosts.RetryHost(r.Context(), r.PathValue("host"))
}
