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

// Contact sums up the requests of one agent process. Its times count from the start of the node's log, or in a Request from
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

// contactLog holds a node's contacts until they are delivered, and after that until they time out, for the next leader.
type contactLog struct {
	start time.Time
	wake  chan struct{} // signals a new session or report

	mu    sync.Mutex
	hosts map[gallery.HostID][]*entry
}

type entry struct {
	Contact
	delivered bool
}

func (l *contactLog) now() time.Duration { return time.Since(l.start) }

// add dates a contact by its arrival. The last request of a stopped agent may be read after the first of its successor.
func (l *contactLog) add(host gallery.HostID, credential gallery.TokenID, report *command.HostReport, queued time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	arrived := l.now() - queued
	entries := l.hosts[host]
	for _, e := range entries {
		if e.Report.Agent.Session != report.Agent.Session {
			continue
		}
		e.Credential = credential
		e.Last = max(e.Last, arrived)
		e.delivered = false
		if report.Agent.Sequence >= e.Report.Agent.Sequence {
			if !sameContent(report, e.Report) {
				notify(l.wake)
			}
			e.Report = report
		}
		return
	}
	if len(entries) == maxSessions {
		slices.SortStableFunc(entries, func(a, b *entry) int { return cmp.Compare(a.Last, b.Last) })
		entries = slices.Delete(entries, 0, 1)
	}
	l.hosts[host] = append(entries, &entry{Contact: Contact{host, credential, arrived, arrived, report}})
	notify(l.wake)
}

// pending returns the undelivered contacts, and drops the delivered ones that have timed out.
func (l *contactLog) pending() (contacts []Contact) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for host, entries := range l.hosts {
		kept := slices.DeleteFunc(entries, func(e *entry) bool {
			if !e.delivered {
				contacts = append(contacts, e.Contact)
			}
			// The comparison with offlineTimeout comes first, so that the report of a recent contact need not be read.
			return e.delivered && now-e.Last > offlineTimeout && now-e.Last > timeoutOf(e.Report.Agent)
		})
		if len(kept) == 0 {
			delete(l.hosts, host)
		} else if len(kept) < len(entries) {
			l.hosts[host] = kept
		}
	}
	return contacts
}

// confirm marks contacts as delivered, unless they have changed since pending returned them.
func (l *contactLog) confirm(contacts []Contact) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range contacts {
		for _, e := range l.hosts[c.Host] {
			e.delivered = e.delivered || e.Contact == c
		}
	}
}

// redeliver marks all contacts as undelivered.
func (l *contactLog) redeliver() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entries := range l.hosts {
		for _, e := range entries {
			e.delivered = false
		}
	}
}

func (l *contactLog) empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.hosts) == 0
}
