package fleet

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/hostview"
)

// A host may cause changeBurst changes at once, and then one per changeInterval. Later ones wait and are merged.
const (
	changeBurst    = 20
	changeInterval = 30 * time.Second
)

// awayAfter is how long a host uses only other regions' nodes before its status says so. A short failover, or a load
// balancer that alternates between regions, thus causes no Raft entries.
const awayAfter = 10 * time.Minute

// record is what the tracker knows about one host.
type record struct {
	budget *rate.Limiter

	contacted bool          // during this term
	last      time.Duration // the last contact, if contacted

	report   *command.HostReport // the one to store
	reported time.Duration       // the last contact of its session

	servedFrom gallery.RegionName // the one to store
	awayDue    time.Duration      // when servedFrom is next taken from a report; 0 while the host uses its own region

	credential         gallery.TokenID
	sessions, machines spans
}

// newRecord starts from the stored status, which may be nil, so that an older report cannot replace it.
func newRecord(status *gallery.HostStatus, at moment) *record {
	r := &record{budget: rate.NewLimiter(rate.Every(changeInterval), changeBurst)}
	if status != nil {
		r.report = &command.HostReport{Agent: status.Agent, Images: status.Images}
		r.servedFrom = status.Agent.ServedFrom
		r.reported = min(at.now-at.clusterTime.Sub(status.Contact), 0) // it is of an earlier term, whatever the clocks say
	}
	return r
}

// setCredential forgets who used a credential that has been replaced.
func (r *record) setCredential(id gallery.TokenID) {
	if r.credential != id {
		r.credential = id
		r.sessions = nil
		r.machines = nil
	}
}

func (r *record) add(c Contact, now time.Duration) {
	agent := c.Report.Agent
	c.Last = min(c.Last, now)
	r.sessions.add(agent.Session, c, now)
	r.machines.add(agent.Machine, c, now)
	if !r.contacted || c.Last > r.last {
		r.contacted = true
		r.last = c.Last
	}

	switch {
	case r.report != nil && agent.Session == r.report.Agent.Session:
		r.reported = max(r.reported, c.Last)
		if agent.Sequence >= r.report.Agent.Sequence {
			r.report = c.Report
		}
	case r.report == nil || c.Last >= r.reported && !r.competes(agent, now):
		r.report = c.Report
		r.reported = c.Last
	}

	switch from := r.report.Agent.ServedFrom; {
	case from == "":
		r.servedFrom = ""
		r.awayDue = 0
	case r.awayDue == 0:
		r.awayDue = r.reported + awayAfter
	case r.reported >= r.awayDue:
		r.servedFrom = from
		r.awayDue = r.reported + awayAfter
	}
}

// competes reports whether an agent runs beside the one whose report counts. Its reports are then ignored, or the
// status would alternate between the two.
func (r *record) competes(agent gallery.HostAgent, now time.Duration) bool {
	if now-r.reported > timeoutOf(r.report.Agent) {
		return false
	}
	return r.sessions.interleave(now) || agent.Machine != r.report.Agent.Machine && r.machines.interleave(now)
}

// change returns what makes the stored status match the record, or nil if it does.
func (r *record) change(host *gallery.Host, at moment) *command.HostChange {
	if r.report == nil {
		return nil
	}
	stored := at.view.HostStatus(host.Ref)
	if stored == nil {
		stored = &gallery.HostStatus{}
	}
	timeout := timeoutOf(r.report.Agent)
	grace := at.now-at.listening <= timeout
	excused := at.overloaded && at.now-max(r.last, at.listening) <= timeout+maxExcused
	online := r.contacted && at.now-r.last <= timeout || stored.Online && (grace || excused)

	report := &command.HostReport{Agent: r.report.Agent, Images: withinScope(at.view, host, r.withRivalErrors(host, at.now))}
	report.Agent.Duplicate = r.sessions.interleave(at.now) || r.machines.interleave(at.now) || stored.Agent.Duplicate && grace
	report.Agent.ServedFrom = r.servedFrom
	contact := stored.Contact
	if last := at.clusterTimeOf(r.last); r.contacted && last.After(contact) {
		contact = last
	}
	if sameContent(report, &command.HostReport{Agent: stored.Agent, Images: stored.Images}) {
		if online == stored.Online && !hostview.RefusalStands(at.view, host, stored, contact) {
			return nil
		}
		report = nil
	}
	return &command.HostChange{Host: host.ID, Contact: contact, Offline: !online, Report: report}
}

// withRivalErrors returns the report's images, with the errors of the other agents that use the host's credential.
func (r *record) withRivalErrors(host *gallery.Host, now time.Duration) []gallery.HostImage {
	images := r.report.Images
	for _, rival := range append(r.sessions.rivals(now), r.machines.rivals(now)...) {
		if rival.Agent.Session == r.report.Agent.Session || rival.Agent.Learns && rival.Agent.Retry != host.Retry {
			continue
		}
		for _, failed := range rival.Images {
			at := slices.IndexFunc(images, func(i gallery.HostImage) bool { return strings.EqualFold(i.Follow, failed.Follow) })
			if failed.Error != "" && !failed.Retired && at >= 0 && images[at].Error == "" {
				images = slices.Clone(images)
				i := &images[at]
				i.Target = failed.Target
				i.TargetContent = failed.TargetContent
				i.Window = ""
				i.Error = failed.Error
				i.ErrorCode = failed.ErrorCode
				i.ErrorTime = failed.ErrorTime
			}
		}
	}
	return images
}

// overlapMargin is how long after the first request of its successor an agent's last request may arrive. It also covers
// the error of the times, which is below deliveryTimeout.
const overlapMargin = 15 * time.Second

// spans holds the periods in which the recent sessions, or machines, of a host have made contact.
type spans []span

type span struct {
	name        string
	first, last time.Duration
	timeout     time.Duration
	report      *command.HostReport // the last one
}

func (s span) expired(now time.Duration) bool { return now-s.last > s.timeout }

func (s *spans) add(name string, c Contact, now time.Duration) {
	added := span{name, c.First, c.Last, timeoutOf(c.Report.Agent), c.Report}
	*s = slices.DeleteFunc(*s, func(old span) bool { return old.expired(now) })
	if i := slices.IndexFunc(*s, func(old span) bool { return old.name == name }); i >= 0 {
		old := &(*s)[i]
		old.first = min(old.first, added.first)
		if added.last >= old.last {
			old.last = added.last
			old.timeout = added.timeout
			old.report = added.report
		}
		return
	}
	*s = append(*s, added)
	slices.SortStableFunc(*s, func(a, b span) int { return cmp.Compare(b.last, a.last) })
	*s = (*s)[:min(len(*s), maxSessions)]
}

// interleave reports whether two unexpired spans each continued after the other had begun. That is not so for a
// restarted agent or a replaced machine.
func (s spans) interleave(now time.Duration) bool { return len(s.rivals(now)) > 0 }

// rivals returns the last report of each live span that overlaps another in time. Such an overlap means that several
// agents use the host's credential at once.
func (s spans) rivals(now time.Duration) (reports []*command.HostReport) {
	for _, a := range s {
		for _, b := range s {
			if a.name != b.name && min(a.last-b.first, b.last-a.first) > overlapMargin && !a.expired(now) && !b.expired(now) {
				reports = append(reports, a.report)
				break
			}
		}
	}
	return reports
}
