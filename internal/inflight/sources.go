package inflight

const (
	// SourceFloor is the floor of the window for one source of a replication.
	SourceFloor = 3
	// SharedMax is the widest window of a transfer with several sources, whose connections already add up.
	SharedMax = 12
)

// Sources describes a transfer that reads over several links, and divides its window among them.
type Sources struct {
	Active     int  // sources in use
	Peers      bool // other receivers wait for the data
	Affordable int  // requests to all sources that the transfer has memory for
	Fixed      int  // requests to each source; 0 lets the link decide
}

// Total returns how many requests to all sources may be in flight once the transfer has started one on l.
func (s Sources) Total(l *Path) int {
	if s.Peers || s.Active > 1 {
		return min(s.Affordable, SharedMax)
	}
	return min(s.Affordable, max(SharedMax, l.Requests(SourceFloor)))
}

// Requests returns the transfer's window on l, where it has own requests in flight. The result is at least 1.
func (s Sources) Requests(l *Path, own int) int {
	n := s.Fixed
	if n == 0 {
		n = l.Requests(SourceFloor)
		if s.Peers {
			n = max(2, min(n, SharedMax)*2/3) // fewer requests each end sooner, so peers get their data sooner
		}
		if !l.Admits(SourceFloor, own) { // other transfers use the rest of the window
			n = min(n, own)
		}
	}
	return max(1, min(n, s.Total(l)/max(1, s.Active)))
}
