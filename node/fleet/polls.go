package fleet

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"loggia/gallery"
)

// maxPollsPerHost limits the waiting requests of one host on one node.
const maxPollsPerHost = 8

var errStopping = &gallery.Error{Kind: gallery.ErrUnavailable, Message: "this node is stopping; try again, or use another node"}

// polls admits the requests that wait.
type polls struct {
	stopped atomic.Bool

	mu    sync.Mutex
	hosts map[gallery.HostID][]*poll
}

type poll struct {
	session string
	end     func()
}

// enter admits a request, which end makes respond. It ends an earlier request of the same session, because a proxy may
// not have passed on that the agent canceled it.
func (p *polls) enter(host gallery.HostID, session string, end func()) (leave func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.hosts[host], func(other *poll) bool { return other.session == session }); i >= 0 {
		p.hosts[host][i].end()
		p.hosts[host] = slices.Delete(p.hosts[host], i, i+1)
	}
	if len(p.hosts[host]) >= maxPollsPerHost {
		return nil, &gallery.Error{Kind: gallery.ErrLimit, Message: fmt.Sprintf(
			"%d agents are already waiting with this credential; give each machine its own with loggia host add", maxPollsPerHost)}
	}
	entered := &poll{session, end}
	p.hosts[host] = append(p.hosts[host], entered)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hosts[host] = slices.DeleteFunc(p.hosts[host], func(other *poll) bool { return other == entered })
		if len(p.hosts[host]) == 0 {
			delete(p.hosts, host)
		}
	}, nil
}

// stop ends all requests. A request that enters later sees stopped before it waits.
func (p *polls) stop() {
	p.stopped.Store(true)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, waiting := range p.hosts {
		for _, one := range waiting {
			one.end()
		}
	}
}

func (p *polls) count() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, waiting := range p.hosts {
		n += len(waiting)
	}
	return n
}
