package replicate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"loggia/internal/inflight"
	"loggia/transfer/frame"
)

// launch starts as many requests as the limits allow, one per source at a time, best source first.
func (d *dispatcher) launch(ctx context.Context) error {
	d.updatePeers(ctx)
	for {
		started := false
		for _, s := range d.readySources() {
			if len(d.requests) >= d.window().Total(s.speed.link) || s.inFlight >= d.streams(s) {
				continue
			}
			pieces := d.pick(s)
			if len(pieces) == 0 {
				continue
			}
			if err := d.start(ctx, s, pieces); err != nil {
				return err
			}
			started = true
		}
		if !started {
			return nil
		}
	}
}

// readySources returns the active sources that are not backing off, best first.
func (d *dispatcher) readySources() (out []*sourceState) {
	active := d.activeSources()
	for _, s := range d.r.sourceSet.list() {
		if d.r.sourceSet.ready(s) && active[s] {
			out = append(out, s)
		}
	}
	rank(out)
	return out
}

// needed reports whether s is needed for a piece that the active sources cannot supply. Such a piece is not in flight,
// was missing from at least one source's response, and may be available from s but from no active source.
func (d *dispatcher) needed(s *sourceState, active map[*sourceState]bool) bool {
	return slices.ContainsFunc(d.open, func(p *piece) bool {
		if p.requests > 0 || len(p.misses) == 0 || !d.serves(s, p) {
			return false
		}
		for u := range active {
			if d.serves(u, p) {
				return false
			}
		}
		return true
	})
}

// connections returns the number of connections that the next request to s will use.
func (d *dispatcher) connections(s *sourceState) int64 {
	if w := d.wide(s); w != nil {
		return int64(max(1, w.Connections()))
	}
	return 1
}

// wide returns s as a Wide if it should get long requests over several connections, and nil otherwise. Requests stay
// short and use one connection if peers wait for the pieces, several sources are active, deltas are in use, or the
// round-trip time is long, because connections then differ in speed.
func (d *dispatcher) wide(s *sourceState) Wide {
	w, ok := s.Source.(Wide)
	if !ok || s.speed.link.Distant() {
		return nil
	}
	if len(d.peers) == 0 && len(d.activeSources()) <= 1 && !d.r.deltas.policy.Deltas() {
		return w
	}
	return nil
}

// wideProbeTime is how long further requests to a Wide source wait for the first one to show how many connections it
// can use. Until that is known, requests are less efficient.
const wideProbeTime = 100 * time.Millisecond

// window describes the run to the controller that sizes its windows.
func (d *dispatcher) window() inflight.Sources {
	return inflight.Sources{
		Active:     len(d.activeSources()),
		Peers:      len(d.peers) > 0,
		Affordable: d.affordableRequests(),
		Fixed:      d.r.o.Streams,
	}
}

// streams returns the maximum number of concurrent requests to s. It is 1 while a request uses several connections,
// during wideProbeTime, and while s is on trial.
func (d *dispatcher) streams(s *sourceState) int {
	w := d.wide(s)
	unknown := !s.ended && w != nil && w.Connections() == 0
	limit := d.window().Requests(s.speed.link, s.inFlight)
	for f := range d.requests {
		if f.from == s && f.deltas {
			limit = min(limit, deltaRequests)
		}
		if f.from == s && (f.connections > 1 || unknown && d.r.sourceSet.now().Sub(f.began) < wideProbeTime) {
			return 1
		}
	}
	if d.r.o.Streams == 0 && d.onTrial(s) {
		return 1
	}
	return limit
}

// candidate is a piece that can be requested from a source. The lowest order goes first.
type candidate struct {
	*piece
	order uint64
}

// pick chooses the pieces for the next request to s.
func (d *dispatcher) pick(s *sourceState) []*piece {
	var choice []candidate
	switch {
	case s.peer != nil, s.upstream.Load():
		choice = d.offered(s)
	case d.topology.forming:
		return nil
	case d.r.relayed.Load():
		choice = d.lacking(s)
	case len(d.peers) == 0:
		return d.fillRequest(s, d.waiting(s))
	default:
		choice = d.designated(s)
	}
	if len(choice) == 0 {
		return d.extraPiece(s)
	}
	slices.SortFunc(choice, func(a, b candidate) int { return cmp.Compare(a.order, b.order) })
	return d.fillRequest(s, choice)
}

// waiting returns the first pieces, in disk order, that s has and that are not in flight. If there are none, it returns
// an overdue piece. It serves runs without peers.
func (d *dispatcher) waiting(s *sourceState) (out []candidate) {
	var stored int64
	for _, p := range d.open {
		if p.requests == 0 && d.serves(s, p) {
			out = append(out, candidate{piece: p})
			stored += p.stored
			if stored > wideBatch {
				break
			}
		}
	}
	if len(out) == 0 {
		if p := d.overdue(s); p != nil {
			out = append(out, candidate{piece: p})
		}
	}
	return out
}

// offered returns the pieces that s has and that are not in flight. Their order field puts the rarest pieces first,
// which are those that the fewest peers have.
func (d *dispatcher) offered(s *sourceState) (out []candidate) {
	for _, p := range d.open {
		if p.requests == 0 && d.serves(s, p) {
			mine := weight(d.r.o.Region, d.r.o.Disk.Root, p.Piece)
			out = append(out, candidate{p, uint64(d.holders(p))<<56 | mine>>8})
		}
	}
	return out
}

// holders counts the peers that have a piece.
func (d *dispatcher) holders(p *piece) (n int) {
	for _, m := range d.peers {
		if m.has(p.Piece) {
			n++
		}
	}
	return n
}

// designated returns the pieces that this region must download from the complete source s. These are the pieces that
// this region is responsible for (see designee), that no peer has, and that are not in flight.
func (d *dispatcher) designated(s *sourceState) (out []candidate) {
	for _, p := range d.open {
		if p.requests == 0 && d.serves(s, p) && d.holders(p) == 0 && d.designee(p.Piece, nil) == nil {
			out = append(out, candidate{p, weight(d.r.o.Region, d.r.o.Disk.Root, p.Piece)})
		}
	}
	return out
}

// extraPiece returns at most one piece for a source that has no regular work left. For a complete source it tries, in
// this order: any waiting piece if the run has stalled, a piece of a late peer, and a spare piece. For every source it
// then tries an overdue piece.
func (d *dispatcher) extraPiece(s *sourceState) []*piece {
	if s.peer == nil && !d.r.relayed.Load() {
		if d.r.idleTime() > d.peerTimeout() {
			for _, p := range d.open {
				if p.requests == 0 && d.serves(s, p) {
					return []*piece{p}
				}
			}
		}
		if p := d.pieceOfLatePeer(s); p != nil {
			return []*piece{p}
		}
		if p := d.sparePiece(s); p != nil {
			d.extraBytes += p.stored
			return []*piece{p}
		}
	}
	if p := d.overdue(s); p != nil {
		return []*piece{p}
	}
	return nil
}

// pieceOfLatePeer returns a piece to take over from a late peer, or nil. It considers the peer's pieces that this
// region would be responsible for if the peer were absent, and returns the one that the peer would download last.
func (d *dispatcher) pieceOfLatePeer(s *sourceState) (last *piece) {
	for _, m := range d.peers {
		left := 0
		var theirs *piece
		var most uint64
		for _, p := range d.open {
			if p.requests > 0 || !d.serves(s, p) || d.holders(p) > 0 || d.designee(p.Piece, nil) != m {
				continue
			}
			left++
			if w := weight(m.Region(), d.r.o.Disk.Root, p.Piece); w > most && d.designee(p.Piece, m) == nil {
				theirs = p
				most = w
			}
		}
		if theirs != nil && d.isLate(m, left) {
			return theirs
		}
	}
	return nil
}

// spareParts limits the downloads that sparePiece adds. In addition to their own shares, all regions together may
// download 1/spareParts of the disk from idle complete sources.
const spareParts = 12

// sparePiece returns a waiting piece to download from a complete source instead of a peer, or nil. Near the end, peers
// are busy while complete sources are idle, so this lets the last region finish sooner.
func (d *dispatcher) sparePiece(s *sourceState) (best *piece) {
	if !d.planDone {
		return nil
	}
	left := d.r.total()/int64(spareParts*(1+len(d.peers))) - d.extraBytes
	var least uint64
	for _, p := range d.open {
		if p.requests > 0 || p.stored > left || !d.serves(s, p) {
			continue
		}
		if w := weight(d.r.o.Region, d.r.o.Disk.Root, p.Piece); best == nil || w < least {
			best = p
			least = w
		}
	}
	return best
}

// A request is overdue if another source could deliver the piece overdueFactor times as fast, compared both with the
// request's age and with its estimated remaining time. A request younger than minOverdue is never overdue.
const (
	minOverdue        = 2 * time.Second
	overdueFactor     = 3
	unmeasuredTimeout = 10 * time.Second // used if the other source has no measured rate
)

// overdue returns a piece to request a second time, because its request takes far longer than s would need. It is called
// when no other work is left for s. It prefers a request's last piece, since the earlier ones may still arrive.
func (d *dispatcher) overdue(s *sourceState) *piece {
	if !d.planDone {
		return nil
	}

	now := d.r.sourceSet.now()
	for _, p := range slices.Backward(d.open) {
		if p.requests == 0 || !d.serves(s, p) || s.peer == nil && d.designee(p.Piece, nil) != nil {
			continue
		}
		if p.requests > 1 {
			if rate, _ := s.speed.get(); rate > 0 && d.stranded(p) {
				return p
			}
			continue
		}

		f := d.requestFor(p)
		if f == nil || f.indexing(now) && !f.silentBeside(s, d.age(f)) || len(d.r.wants.remaining(p)) == 0 {
			continue
		}
		took := d.age(f)
		if f.from == s {
			if f.lags(took) && d.hasRoomToRepeat(s, now) {
				return p
			}
			continue
		}

		transferTime := d.expectedTime(s, p.stored)
		if took > max(minOverdue, overdueFactor*transferTime) && f.left(took) > overdueFactor*transferTime {
			return p
		}
	}
	return nil
}

// hasRoomToRepeat reports whether a second request to s would not just take bandwidth from the others. Before the first
// frame, the whole link may be slower than it was, so the run repeats only one piece to find out.
func (d *dispatcher) hasRoomToRepeat(s *sourceState, now time.Time) bool {
	if s.load.isUnknown() {
		return !slices.ContainsFunc(d.open, func(p *piece) bool { return p.requests > 1 })
	}
	return !s.load.full(s.inFlight, now)
}

// expectedTime estimates how long a new request to s takes for this many bytes. The cached rate may be missing, or date
// from a faster link, so s counts as no faster than its running requests and its last complete one have been.
func (d *dispatcher) expectedTime(s *sourceState, bytes int64) time.Duration {
	cached, known := s.speed.transferTime(bytes)
	if !known {
		cached = unmeasuredTimeout / overdueFactor
	}
	received, took := s.lastBytes, s.lastAge
	for f := range d.requests {
		if f.from == s {
			received += f.bytes.Load() + frame.DefaultTarget // most of its next frame may have arrived
			took += d.age(f)
		}
	}
	if received == 0 {
		return cached
	}
	return max(cached, time.Duration(float64(took)*float64(bytes)/float64(received)))
}

// stranded reports whether all requests for a piece went to unmeasured sources that have sent nothing for
// unmeasuredTimeout. Unmeasured sources rank first, so unreachable ones would otherwise get the piece forever.
func (d *dispatcher) stranded(p *piece) bool {
	for f := range d.requests {
		if !slices.Contains(f.pieces, p) {
			continue
		}
		if rate, _ := f.from.speed.get(); rate > 0 || f.bytes.Load() > 0 || d.age(f) < unmeasuredTimeout {
			return false
		}
	}
	return len(d.r.wants.remaining(p)) > 0
}

// A request lags if it has run longer than each of minLag, lagTrips round trips, and overdueFactor times the usual time
// for the received bytes plus one frame. Its connection has then probably lost packets or has a small window.
const (
	minLag   = 300 * time.Millisecond
	lagTrips = 4
)

// lags reports whether a new connection to the same source would deliver the rest sooner, if the link has room.
func (f *request) lags(took time.Duration) bool {
	_, rtt := f.from.speed.get()
	transferTime, known := f.from.speed.transferTime(f.bytes.Load()/f.connections + frame.DefaultTarget)
	return known && took > max(minLag, lagTrips*rtt, overdueFactor*transferTime)
}

// left estimates the request's remaining time from its rate so far. It returns 1 hour if nothing has arrived.
func (f *request) left(took time.Duration) time.Duration {
	var stored int64
	for _, p := range f.pieces {
		stored += p.stored
	}
	received := f.bytes.Load()
	if received == 0 {
		return time.Hour
	}
	return time.Duration(float64(took) * float64(max(0, stored-received)) / float64(received))
}

func (d *dispatcher) requestFor(p *piece) *request {
	for f := range d.requests {
		if slices.Contains(f.pieces, p) {
			return f
		}
	}
	return nil
}

// A request takes only a fraction of the remaining bytes, so that all connections stay busy to the end and peers soon
// have pieces to exchange. minRequestSize keeps the overhead per request small.
const (
	parts          = 2 * inflight.SourceFloor // divisor without peers
	sharedParts    = 16                       // divisor of each region's share
	minRequestSize = 512 << 10
)

// requestSize returns the maximum stored bytes and chunks for one request to s.
func (d *dispatcher) requestSize(s *sourceState) (stored int64, chunks int) {
	if connections := d.connections(s); connections > 1 {
		return min(wideBatch, wideTime*connections*s.speed.batch(wideBatch)), wideChunks
	}
	var left, waiting int64
	for _, p := range d.open {
		left += p.stored
		if p.requests == 0 {
			waiting += p.stored
		}
	}
	n := parts
	most := int64(maxBatch)
	switch {
	case len(d.peers) > 0:
		n = sharedParts * (1 + len(d.peers))
	case !s.speed.link.Distant(): // Long requests are cheaper: each one starts and ends inside a pack, which costs extra store reads.
		left = waiting
		n = inflight.SourceFloor + 1
		most = longBatch
	}
	return min(s.speed.batch(most), max(minRequestSize, left/int64(n))), maxChunks
}

// fillRequest returns the first candidates that fit into one request to s, and always at least one if there is any.
func (d *dispatcher) fillRequest(s *sourceState, choice []candidate) (out []*piece) {
	var stored int64
	chunks := 0
	requestSize, most := d.requestSize(s)
	for _, c := range choice {
		if len(out) > 0 && (stored+c.stored > requestSize || chunks+c.chunks > most) {
			break
		}
		out = append(out, c.piece)
		stored += c.stored
		chunks += c.chunks
	}
	return out
}
