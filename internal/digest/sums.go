package digest

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Sums writes the digest of messages[i] to out[i]. On amd64 it hashes up to 8 messages at once (ADR 32). A call takes at
// least as long as its longest message, so a batch should hold several times that many bytes.
func Sums(out []Digest, messages [][]byte) { Kernel().kernel.sums(out, messages) }

func (k *kernel) sums(out []Digest, messages [][]byte) {
	if !k.gains(len(messages)) {
		for i, m := range messages {
			out[i] = Of(m)
		}
		return
	}

	b := &batch{
		kernel:   k,
		messages: messages,
		out:      out,
		waiting:  longestFirst(messages),
	}
	b.lanes = b.allLanes[:k.lanes]
	for k.gains(b.fillLanes()) {
		b.advance()
	}
	b.finishOneByOne()
}

// longestFirst returns the order in which messages take a lane. The short ones come last, so that the lanes end together.
func longestFirst(messages [][]byte) []int {
	order := make([]int, len(messages))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(len(messages[b]), len(messages[a])) })
	return order
}

// initialValue is the hash value before the first block (FIPS 180-4, 5.3.3).
var initialValue = hashValue{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}

// batch is the state of one call of Sums.
type batch struct {
	kernel   *kernel
	messages [][]byte
	out      []Digest
	waiting  []int // the indexes of the messages that have had no lane yet

	state    laneState
	next     [maxLanes]*byte // the next block of each lane
	lanes    []lane          // the part of allLanes that the kernel has
	allLanes [maxLanes]lane
}

// lane is a message that is being hashed. Its whole blocks come first, and then its padded end.
type lane struct {
	message int    // an index of batch.messages
	blocks  []byte // what remains of the current part; empty if the lane is free
	padded  bool   // The current part is the padded end.
	end     [2 * blockSize]byte
}

// pad switches the lane to the padded end of its message, which consists of the bytes after the last whole block, the
// padding and the length (FIPS 180-4, 5.1.1).
func (l *lane) pad(message []byte) {
	clear(l.end[:])
	rest := copy(l.end[:], message[len(message)/blockSize*blockSize:])
	l.end[rest] = 0x80

	l.padded = true
	l.blocks = l.end[:blockSize]
	if rest+1+8 > blockSize {
		l.blocks = l.end[:]
	}
	binary.BigEndian.PutUint64(l.blocks[len(l.blocks)-8:], uint64(len(message))*8)
}

// fillLanes gives the free lanes to waiting messages, and returns the number of busy lanes.
func (b *batch) fillLanes() (busy int) {
	for i := range b.lanes {
		if len(b.lanes[i].blocks) == 0 && len(b.waiting) > 0 {
			b.begin(i, b.waiting[0])
			b.waiting = b.waiting[1:]
		}
		if len(b.lanes[i].blocks) > 0 {
			busy++
		}
	}
	return busy
}

func (b *batch) begin(i, index int) {
	b.kernel.setValue(&b.state, i, initialValue)
	message := b.messages[index]
	l := &b.lanes[i]
	l.message = index
	l.padded = false
	l.blocks = message[:len(message)/blockSize*blockSize]
	if len(l.blocks) == 0 {
		l.pad(message)
	}
}

// advance hashes the same number of blocks in all busy lanes. It stops after maxBlocks, or as soon as one lane reaches
// the end of its current part (its whole blocks or its padded end).
func (b *batch) advance() {
	size := maxBlocks * blockSize
	var anyBlock *byte
	for i := range b.lanes {
		if blocks := b.lanes[i].blocks; len(blocks) > 0 {
			size = min(size, len(blocks))
			anyBlock = &blocks[0]
		}
	}
	for i := range b.lanes {
		b.next[i] = anyBlock // The kernel cannot skip a free lane, so that lane repeats the input of another.
		if blocks := b.lanes[i].blocks; len(blocks) > 0 {
			b.next[i] = &blocks[0]
		}
	}
	b.kernel.blocks(&b.state, &b.next, size/blockSize)

	for i := range b.lanes {
		l := &b.lanes[i]
		if len(l.blocks) == 0 {
			continue
		}
		l.blocks = l.blocks[size:]
		switch {
		case len(l.blocks) > 0:
		case l.padded:
			b.out[l.message] = b.kernel.value(&b.state, i).digest()
		default:
			l.pad(b.messages[l.message])
		}
	}
}

// finishOneByOne hands the messages that are still in a lane to crypto/sha256.
func (b *batch) finishOneByOne() {
	for i := range b.lanes {
		l := &b.lanes[i]
		if len(l.blocks) == 0 {
			continue
		}
		message := b.messages[l.message]
		done := len(message) / blockSize * blockSize
		if !l.padded {
			done -= len(l.blocks)
		}

		s := NewStream(nil)
		s.resume(b.kernel.value(&b.state, i), uint64(done))
		if l.padded { // The padding may be partly hashed, so the stream must not add its own.
			s.Write(l.blocks)
			b.out[l.message] = s.value().digest()
		} else {
			s.Write(message[done:])
			b.out[l.message] = s.Sum()
		}
	}
}

func (v hashValue) digest() (d Digest) {
	for i, word := range v {
		binary.BigEndian.PutUint32(d[4*i:], word)
	}
	return d
}
