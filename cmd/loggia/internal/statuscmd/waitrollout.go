package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/hostreport"
	"loggia/internal/printable"
)

// WaitForRollout shows the progress of a rollout until it has moved its channel. It waits through a pause, and prints
// the warnings that are not in warned.
func WaitForRollout(ctx context.Context, ui *output.Printer, cl *client.Client, channel, id string,
	warned ...string) (v1.WaveRollout, error) {
	galleryName, image, name := gallery.SplitFollow(channel)
	var shown string
	for heard := time.Now(); ; {
		poll, cancel := context.WithTimeout(ctx, hostPollTimeout)
		r, err := cl.WaveRollout(poll, galleryName, string(image), name)
		cancel()

		for _, warning := range r.Warnings {
			if !slices.Contains(warned, warning) {
				ui.Warn(warning)
				warned = append(warned, warning)
			}
		}

		switch {
		case retryable(err) && time.Since(heard) < maxHostOutage:
			cl.Next()
			err = backoff.Sleep(ctx, client.RetryAfter(err))
		case err != nil:
		case r.ID != id:
			return r, someFailed("another rollout has replaced the awaited one; see loggia channel history " + channel)
		case r.State == v1.RolloutCompleted:
			return r, nil
		case r.State == v1.RolloutHalted || r.State == v1.RolloutAborted:
			text := fmt.Sprintf("the rollout of %s is %s in wave %d: %s; see loggia rollout status %s",
				r.Version, r.State, r.Wave, r.Note, channel)
			return r, someFailed(strings.Join(append([]string{text}, FailureLines(r)...), "\n"))
		default:
			heard = time.Now()
			if waveLine(r) != shown {
				shown = waveLine(r)
				ui.Notef("%s", shown)
			}
		}

		if err == nil {
			err = backoff.Sleep(ctx, hostPollInterval)
		}
		if err != nil {
			return r, exit.StoppedWaiting(ctx, err, "the rollout continues (see loggia rollout status "+channel+")")
		}
	}
}

// FailureLines has a line for each failed host that a rollout names. Of a check's output, it has only the verdict.
func FailureLines(r v1.WaveRollout) (lines []string) {
	for _, failure := range r.Failures {
		lines = append(lines, failure.Host+": "+printable.Line(hostreport.Summary(failure.Reason)))
	}
	if more := r.Failed - len(lines); more > 0 && lines != nil {
		lines = append(lines, fmt.Sprintf("and %d more; see loggia host list %s", more, r.Channel))
	}
	return lines
}

// checkNotAborted fails if the rollout of a version was aborted, and the channel has not been set to that version since.
// Without this check, a region that already had the version before the rollout could make the release look successful.
func checkNotAborted(ctx context.Context, cl *client.Client, channel, version string) error {
	galleryName, image, name := gallery.SplitFollow(channel)
	if _, shared := gallery.ParseSharedName(galleryName); shared || version == "" || name == "latest" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, hostPollTimeout)
	defer cancel()
	r, err := cl.WaveRollout(ctx, galleryName, string(image), name)
	switch {
	case errors.Is(err, gallery.ErrNotFound), errors.Is(err, gallery.ErrForbidden):
		return nil
	case err != nil || !slices.Contains(r.Aborted, version):
		return err
	}
	moves, err := cl.ChannelHistory(ctx, galleryName, string(image), name)
	if err != nil || slices.ContainsFunc(moves.Value, func(m v1.ChannelMove) bool {
		return m.Action == string(gallery.ChannelActionSet) && m.Version == version && !m.Time.Before(r.Updated)
	}) {
		return err
	}
	return someFailed(fmt.Sprintf("the rollout of %s was aborted; see loggia rollout status %s", version, channel))
}

func waveLine(r v1.WaveRollout) string {
	w := r.Waves[r.Wave-1]
	return strings.TrimSuffix(fmt.Sprintf("%s: wave %d of %d (%s) is %s: %d of %d ready, %d failed; %s",
		r.Version, r.Wave, len(r.Waves), w.Selects, w.State, w.Ready, w.Hosts, r.Failed, r.Note), "; ")
}
