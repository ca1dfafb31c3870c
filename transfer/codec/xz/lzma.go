package xz

// Sizes of the model ("LZMA specification", Igor Pavlov, 2015).
const (
	states        = 12
	posStates     = 1 << 4
	literalProbs  = 0x300
	maxLiteral    = 4 // maximum of lc + lp in LZMA2
	fullDistances = 128
	endPosModel   = 14
	minMatch      = 2
)

type lengths struct {
	choice, choice2 prob
	low, mid        [posStates][8]prob
	high            [256]prob
}

func (l *lengths) reset() {
	l.choice = probInit
	l.choice2 = probInit
	for i := range l.low {
		resetProbs(l.low[i][:])
		resetProbs(l.mid[i][:])
	}
	resetProbs(l.high[:])
}

func (l *lengths) decode(rc *rangeDecoder, posState int) int {
	if rc.bit(&l.choice) == 0 {
		return minMatch + int(rc.tree(l.low[posState][:], 3))
	}
	if rc.bit(&l.choice2) == 0 {
		return minMatch + 8 + int(rc.tree(l.mid[posState][:], 3))
	}
	return minMatch + 16 + int(rc.tree(l.high[:], 8))
}

// lzma is the model and state of an LZMA decoder.
type lzma struct {
	rc         rangeDecoder
	lc, lp, pb uint
	state      uint32
	rep        [4]uint32 // distances of the last matches, minus 1

	isMatch, isRep0Long              [states][posStates]prob
	isRep, isRepG0, isRepG1, isRepG2 [states]prob
	posSlot                          [4][64]prob
	posSpecial                       [1 + fullDistances - endPosModel]prob
	posAlign                         [16]prob
	matchLen, repLen                 lengths
	literal                          [literalProbs << maxLiteral]prob
}

// setProperties applies a properties byte and reports whether it is valid in LZMA2.
func (d *lzma) setProperties(b byte) bool {
	lc := uint(b % 9)
	rest := uint(b / 9)
	lp := rest % 5
	pb := rest / 5
	if pb > 4 || lc+lp > maxLiteral {
		return false
	}
	d.lc = lc
	d.lp = lp
	d.pb = pb
	return true
}

// reset clears all state except the properties.
func (d *lzma) reset() {
	d.state = 0
	d.rep = [4]uint32{}
	for i := range states {
		resetProbs(d.isMatch[i][:])
		resetProbs(d.isRep0Long[i][:])
	}
	for _, p := range [][]prob{d.isRep[:], d.isRepG0[:], d.isRepG1[:], d.isRepG2[:],
		d.posSpecial[:], d.posAlign[:], d.literal[:literalProbs<<(d.lc+d.lp)]} {
		resetProbs(p)
	}
	for i := range d.posSlot {
		resetProbs(d.posSlot[i][:])
	}
	d.matchLen.reset()
	d.repLen.reset()
}

// decode fills w[at:] from the compressed bytes of one chunk, and reports whether they were valid. Matches may refer to
// at most dict earlier bytes of w.
func (d *lzma) decode(w []byte, at, dict int, in []byte) bool {
	if !d.rc.start(in) {
		return false
	}
	mask := 1<<d.pb - 1
	for at < len(w) {
		posState := at & mask
		if d.rc.bit(&d.isMatch[d.state][posState]) == 0 {
			if d.state >= 7 && int(d.rep[0]) >= at {
				return false
			}
			w[at] = d.decodeLiteral(w, at)
			at++
			continue
		}
		n := d.match(posState)
		distance := int(d.rep[0]) + 1
		if d.rc.read > len(d.rc.in) || n > len(w)-at || distance > min(at, dict) {
			return false
		}
		copyMatch(w, at, n, distance)
		at += n
	}
	return d.rc.ended()
}

// copyMatch repeats n bytes from distance bytes before at; they may overlap.
func copyMatch(w []byte, at, n, distance int) {
	if distance >= n {
		copy(w[at:at+n], w[at-distance:])
		return
	}
	if distance == 1 && w[at-1] == 0 {
		clear(w[at : at+n])
		return
	}
	for from, end := at-distance, at+n; at < end; { // each copy doubles the repeated part
		at += copy(w[at:end], w[from:at])
	}
}

func (d *lzma) decodeLiteral(w []byte, at int) byte {
	var before uint
	if at > 0 {
		before = uint(w[at-1])
	}
	context := (uint(at)&(1<<d.lp-1))<<d.lc | before>>(8-d.lc)
	p := d.literal[literalProbs*context:][:literalProbs]

	var symbol uint32
	if d.state >= 7 {
		symbol = d.rc.matchedLiteral(p, uint32(w[at-int(d.rep[0])-1]))
	} else {
		symbol = d.rc.tree(p, 8)
	}

	switch {
	case d.state < 4:
		d.state = 0
	case d.state < 10:
		d.state -= 3
	default:
		d.state -= 6
	}
	return byte(symbol)
}

// next sets the state after a match, depending on whether the previous symbol was a literal.
func (d *lzma) next(afterLiteral, otherwise uint32) {
	if d.state < 7 {
		d.state = afterLiteral
	} else {
		d.state = otherwise
	}
}

// match decodes a match, stores its distance in rep[0] and returns its length.
func (d *lzma) match(posState int) int {
	rc := &d.rc
	s := d.state
	if rc.bit(&d.isRep[s]) == 0 {
		n := d.matchLen.decode(rc, posState)
		d.next(7, 10)
		d.rep[3] = d.rep[2]
		d.rep[2] = d.rep[1]
		d.rep[1] = d.rep[0]
		d.rep[0] = d.distance(n)
		return n
	}
	if rc.bit(&d.isRepG0[s]) == 0 {
		if rc.bit(&d.isRep0Long[s][posState]) == 0 {
			d.next(9, 11)
			return 1
		}
	} else {
		d.rotate(s)
	}
	n := d.repLen.decode(rc, posState)
	d.next(8, 11)
	return n
}

// rotate brings one of the older distances to the front.
func (d *lzma) rotate(s uint32) {
	i := 1
	if d.rc.bit(&d.isRepG1[s]) == 1 {
		i = 2 + int(d.rc.bit(&d.isRepG2[s]))
	}
	found := d.rep[i]
	copy(d.rep[1:i+1], d.rep[:i])
	d.rep[0] = found
}

// distance decodes the distance, minus 1, of a match of n bytes.
func (d *lzma) distance(n int) uint32 {
	rc := &d.rc
	slot := rc.tree(d.posSlot[min(n-minMatch, 3)][:], 6)
	if slot < 4 {
		return slot
	}
	bits := slot>>1 - 1
	out := (2 | slot&1) << bits
	if slot < endPosModel {
		return out + rc.reverse(d.posSpecial[out-slot:], bits)
	}
	out += rc.direct(bits-4) << 4
	return out + rc.reverse(d.posAlign[:], 4)
}
