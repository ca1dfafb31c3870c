package xz

import "math/bits"

// prob is the probability that a bit is 0, in 2048ths.
type prob uint16

const (
	probBits = 11
	probInit = 1 << (probBits - 1)
	probMove = 5 // each bit moves its probability 1/32 of the way toward it
	topValue = 1 << 24
)

func resetProbs(p []prob) {
	for i := range p {
		p[i] = probInit
	}
}

// rangeDecoder decodes bits from the compressed bytes of one chunk.
type rangeDecoder struct {
	in   []byte
	read int // bytes of in; more than its length after an overrun
	rng  uint32
	code uint32
}

// start initializes the decoder for a chunk, and reports whether the chunk's first bytes are valid.
func (d *rangeDecoder) start(in []byte) bool {
	if len(in) < 5 || in[0] != 0 {
		return false
	}
	*d = rangeDecoder{in: in[5:], rng: 1<<32 - 1, code: uint32(in[1])<<24 | uint32(in[2])<<16 | uint32(in[3])<<8 | uint32(in[4])}
	return true
}

// ended reports whether decoding consumed exactly the chunk's bytes.
func (d *rangeDecoder) ended() bool { return d.read == len(d.in) && d.code == 0 }

// nextByte returns 0 beyond the end of the input.
func (d *rangeDecoder) nextByte() uint32 {
	at := d.read
	d.read++
	if uint(at) >= uint(len(d.in)) {
		return 0
	}
	return uint32(d.in[at])
}

func (d *rangeDecoder) fill() {
	d.rng <<= 8
	d.code = d.code<<8 | d.nextByte()
}

// bit decodes one bit with probability *p and updates *p.
func (d *rangeDecoder) bit(p *prob) uint32 {
	bound := d.rng >> probBits * uint32(*p)
	var b uint32
	if d.code < bound {
		d.rng = bound
		*p += (1<<probBits - *p) >> probMove
	} else {
		d.rng -= bound
		d.code -= bound
		*p -= *p >> probMove
		b = 1
	}
	if d.rng < topValue {
		d.fill()
	}
	return b
}

// direct decodes n bits of even probability.
func (d *rangeDecoder) direct(n uint32) uint32 {
	var out uint32
	for ; n > 0; n-- {
		d.rng >>= 1
		d.code -= d.rng
		less := -(d.code >> 31) // all ones if the subtraction underflowed
		d.code += d.rng & less
		out = out<<1 + less + 1
		if d.rng < topValue {
			d.fill()
		}
	}
	return out
}

// split is bit without branches, for bits that the CPU cannot predict. isZero is all ones if the bit is 0.
func split(p *prob, rng, code uint32) (newRange, newCode, isZero uint32) {
	v := uint32(*p)
	bound := rng >> probBits * v
	isZero = uint32((uint64(code) - uint64(bound)) >> 32)
	*p = prob(v - (v-isZero&(1<<probBits-1<<probMove+1))>>probMove) // for a 0, the difference wraps and raises v
	return bound&isZero | (rng-bound)&^isZero, code - bound&^isZero, isZero
}

// tree decodes a number of n bits, the highest first; p has 1<<n probabilities. It keeps the state in registers, because
// this is the hottest loop.
func (d *rangeDecoder) tree(p []prob, n uint32) uint32 {
	rng, code := d.rng, d.code
	node := uint32(1)
	for range n {
		var isZero uint32
		rng, code, isZero = split(&p[node], rng, code)
		node = 2*node + 1 + isZero
		if rng < topValue {
			rng, code = rng<<8, code<<8|d.nextByte()
		}
	}
	d.rng, d.code = rng, code
	return node - 1<<n
}

// reverse decodes a number of n <= 8 bits, the lowest first.
func (d *rangeDecoder) reverse(p []prob, n uint32) uint32 {
	return uint32(bits.Reverse8(uint8(d.tree(p, n)))) >> (8 - n)
}

// matchedLiteral decodes the byte after a match. The predicted byte selects the probabilities until a bit differs from it.
func (d *rangeDecoder) matchedLiteral(p []prob, predicted uint32) uint32 {
	rng, code := d.rng, d.code
	node := uint32(1)
	agrees := uint32(0x100) // 0 once a bit has differed
	for range 8 {
		predicted <<= 1
		var isZero uint32
		rng, code, isZero = split(&p[agrees+predicted&agrees+node], rng, code)
		node = 2*node + 1 + isZero
		agrees &= predicted ^ isZero
		if rng < topValue {
			rng, code = rng<<8, code<<8|d.nextByte()
		}
	}
	d.rng, d.code = rng, code
	return node - 0x100
}
