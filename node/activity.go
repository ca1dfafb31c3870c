package node

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/api/audit"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/node/activity"
	"loggia/node/activity/destination"
)

const (
	segmentFetchTimeout  = 15 * time.Second
	activityDrainTimeout = time.Second
)

// openActivity creates the parts of the activity log and registers their metrics.
func (n *Node) openActivity() {
	logger := n.log.With("component", "activity")
	n.activity = &activity.Log{State: n.machine.View, Archive: activity.ArchiveIn(n.config.Data), PeerCopies: n.peerSegments,
		Now: n.clock.Now, Logger: logger}
	n.recorder = activity.NewRecorder(n.proposer.Report, n.clock.Now, logger)
	n.downloads = activity.NewDownloadCounter(n.machine.View, n.proposer.Report, n.clock.Now, logger)
	n.recorder.Open(n.config.Data)
	n.downloads.Open(n.config.Data)
	n.life.onStop("activity", func(context.Context) error { // runs after the servers and loops have ended
		n.recorder.Close()
		n.downloads.Close()
		return nil
	})
	n.metrics.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "loggia_activity_queued_events",
			Help: "Events that this node has not yet committed to the activity log."},
			func() float64 { queued, _ := n.recorder.Stats(); return float64(queued) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "loggia_activity_dropped_requests_total",
			Help: "Requests left out of the activity log because of its rate limits or a full queue."},
			func() float64 { _, dropped := n.recorder.Stats(); return float64(dropped) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "loggia_activity_failing_exports",
			Help: "Diagnostic settings whose last delivery failed."},
			func() float64 {
				healthy := func(s *gallery.DiagnosticSetting) bool { return s.FailingSince.IsZero() }
				return float64(len(slices.DeleteFunc(n.machine.View().AllDiagnosticSettings(), healthy)))
			}))
}

func (n *Node) recordActivity(e gallery.Event) {
	if n.clusterVersion() >= feature.ActivityLog {
		n.recorder.Record(e)
	}
	if use, ok := audit.SourceUse(e); ok {
		n.downloads.Add(use)
		n.downloads.FlushSoon() // this node may be in a region that retention does not wait for
	}
}

func (n *Node) drainActivity() {
	ctx, cancel := context.WithTimeout(context.Background(), activityDrainTimeout)
	defer cancel()
	n.recorder.Drain(ctx)
	if err := n.downloads.Flush(ctx); err != nil {
		n.log.Debug("cannot report downloads before stopping", "error", err)
	}
}

func (n *Node) peerSegments(ctx context.Context, last uint64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, id := range n.nodesIn("") {
			if id == n.id.Node {
				continue
			}
			ctx, cancel := context.WithTimeout(ctx, segmentFetchTimeout)
			data, err := n.peers.ActivitySegment(ctx, id, last, activity.MaxSegmentSize)
			cancel()
			if err == nil && !yield(data) {
				return
			}
		}
	}
}

func (n *Node) segmentForPeer(r *http.Request, last uint64) ([]byte, error) {
	v := n.machine.View()
	if from, err := peerOf(r); err != nil || v.Node(from) == nil || v.ActivitySegment(last) == nil {
		return nil, gallery.ErrNotFound
	}
	return n.activity.Archive.Read(v.ActivitySegment(last))
}

// activityDestinations returns the names of the destinations that a scope's diagnostic settings may use.
func (n *Node) activityDestinations(scope string) (names []string) {
	grants := func(sub string) bool {
		return sub == "*" || strings.EqualFold(gallery.SubscriptionID(sub).Scope(), scope)
	}
	for _, d := range n.config.Activity.Destinations {
		if scope == gallery.RootScope || slices.ContainsFunc(d.Subscriptions, grants) ||
			len(d.Subscriptions) == 0 && grants(string(n.defaultSubscription())) {
			names = append(names, d.Name)
		}
	}
	return names
}

// deliverActivity runs while this node is the leader.
func (n *Node) deliverActivity(ctx context.Context) error {
	send := func(ctx context.Context, s *gallery.DiagnosticSetting, events []gallery.Event) error {
		for _, d := range n.config.Activity.Destinations {
			if d.Name == s.Destination && slices.Contains(n.activityDestinations(s.Scope), d.Name) {
				return destination.Send(ctx, d, n.id.Cluster, events)
			}
		}
		return errors.New("this node's activity.destinations does not offer it to the subscription")
	}
	return (&activity.Delivery{Log: n.activity, Send: send, Report: n.proposer.Report}).Run(ctx)
}
