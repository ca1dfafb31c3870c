package fleet

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

const (
	// A host is offline after this time without a contact. It covers three lost long polls.
	offlineTimeout = 3 * time.Minute
	// onceOfflineTimeout applies to an agent that exits after each run. It covers one missed hourly run.
	onceOfflineTimeout = 150 * time.Minute

	// maxSessions limits the sessions, and the machines, that are remembered for one host.
	maxSessions = 4
)

// Contact sums up the requests of one agent process. Its times count from the start of the outbox, or in a Request from
// the start of the tracker. System clocks have no part in them.
type Contact struct {
	Host        gallery.HostID
	Credential  gallery.TokenID
	First, Last time.Duration
	Report      *command.HostReport // the one with the highest sequence; never modified
}

func timeoutOf(agent gallery.HostAgent) time.Duration {
	if agent.Once {
		return onceOfflineTimeout
	}
	return offlineTimeout
}

// outbox holds a node's contacts until they are delivered, and after that until they time out, for the next leader.
type outbox struct {
	start time.Time
	wake  chan struct{} // signals a new session or report

	mu    sync.Mutex
	hosts map[gallery.HostID][]*entry
}

type entry struct {
	Contact
	delivered bool
}

func (o *outbox) now() time.Duration { return time.Since(o.start) }

func (o *outbox) add(host gallery.HostID, credential gallery.TokenID, report *command.HostReport) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now, entries := o.now(), o.hosts[host]
	for _, e := range entries {
		if e.Report.Agent.Session != report.Agent.Session {
			continue
		}
		e.Credential, e.Last, e.delivered = credential, now, false
		if report.Agent.Sequence >= e.Report.Agent.Sequence {
			if !sameContent(report, e.Report) {
				notify(o.wake)
			}
			e.Report = report
		}
		return
	}
	if len(entries) == maxSessions {
		slices.SortStableFunc(entries, func(a, b *entry) int { return cmp.Compare(a.Last, b.Last) })
		entries = slices.Delete(entries, 0, 1)
	}
	o.hosts[host] = append(entries, &entry{Contact: Contact{host, credential, now, now, report}})
	notify(o.wake)
}

// pending returns the undelivered contacts, and drops the delivered ones that have timed out.
func (o *outbox) pending() (contacts []Contact) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.now()
	for host, entries := range o.hosts {
		o.hosts[host] = slices.DeleteFunc(entries, func(e *entry) bool {
			if !e.delivered {
				contacts = append(contacts, e.Contact)
			}
			return e.delivered && now-e.Last > timeoutOf(e.Report.Agent)
		})
		if len(o.hosts[host]) == 0 {
			delete(o.hosts, host)
		}
	}
	return contacts
}

// confirm marks contacts as delivered, unless they have changed since pending returned them.
func (o *outbox) confirm(contacts []Contact) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, c := range contacts {
		for _, e := range o.hosts[c.Host] {
			e.delivered = e.delivered || e.Contact == c
		}
	}
}

// redeliver marks all contacts as undelivered.
func (o *outbox) redeliver() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, entries := range o.hosts {
		for _, e := range entries {
			e.delivered = false
		}
	}
}

func (o *outbox) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.hosts) == 0
}
