package statuscmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/exit"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// WaitForRollout shows the progress of a rollout until it has moved its channel. It waits through a pause.
func WaitForRollout(ctx context.Context, ui *output.Printer, cl *client.Client, channel, id string) (v1.WaveRollout, error) {
	galleryName, image, name := gallery.SplitFollow(channel)
	var shown string
	for heard := time.Now(); ; {
		poll, cancel := context.WithTimeout(ctx, hostPollTimeout)
		r, err := cl.WaveRollout(poll, galleryName, string(image), name)
		cancel()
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
			for _, failure := range r.Failures[:min(len(r.Failures), maxListedHosts)] {
				text += "\n" + failure.Host + ": " + output.Clip(failure.Reason, v1.MaxReportError)
			}
			return r, someFailed(text)
		default:
			if heard = time.Now(); waveLine(r) != shown {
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

// warnOfAbort keeps hosts that have returned to the old version from looking like a release. It ignores errors, since the
// name need not be a channel with a rollout.
func warnOfAbort(ctx context.Context, ui *output.Printer, cl *client.Client, channel string) {
	galleryName, image, name := gallery.SplitFollow(channel)
	if r, _ := cl.WaveRollout(ctx, galleryName, string(image), name); r.State == v1.RolloutAborted {
		if c, _ := cl.Channel(ctx, galleryName, string(image), name); c.ETag == r.ETag && slices.Contains(r.Aborted, r.Version) {
			ui.Warnf("the rollout of %s was aborted: %s; pass --version to fail unless the hosts have that version", r.Version, r.Note)
		}
	}
}

func waveLine(r v1.WaveRollout) string {
	w := r.Waves[r.Wave-1]
	return strings.TrimSuffix(fmt.Sprintf("%s: wave %d of %d (%s) is %s: %d of %d ready, %d failed; %s",
		r.Version, r.Wave, len(r.Waves), w.Selects, w.State, w.Ready, w.Hosts, w.Failed, r.Note), "; ")
}
