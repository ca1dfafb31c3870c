// Command sha256lanes prints internal/digest/lanes_amd64.s, which computes SHA-256 for 8 messages at once. Run it with
// make generate. It is a module of its own, so that Loggia does not depend on avo.
//
// Each vector register holds one 32-bit word of each message. The messages never mix, so the code is the algorithm of
// FIPS 180-4 with a vector in place of each word. Section numbers and the names of variables are those of the standard.
package main

import (
	"math"
	"math/big"
	"slices"

	"github.com/mmcloughlin/avo/attr"
	asm "github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

const (
	lanes      = 8
	wordSize   = 4
	vectorSize = lanes * wordSize
	blockSize  = 16 * wordSize
	rounds     = 64
)

func main() {
	asm.ConstraintExpr("!purego")
	k := roundConstants()
	bigEndian := byteSwapMask()

	generate("blocksAVX2", avx2{}, k, bigEndian)
	generate("blocksAVX512", avx512{}, k, bigEndian)
	asm.Generate()
}

// roundConstants emits K (4.2.2): the first 32 bits of the fractional parts of the cube roots of the first 64 primes.
func roundConstants() operand.Mem {
	table := asm.GLOBL("roundConstants", attr.RODATA|attr.NOPTR)
	for n, t := int64(2), 0; t < rounds; n++ {
		if big.NewInt(n).ProbablyPrime(0) { // The test is exact below 2^64.
			_, fraction := math.Modf(math.Cbrt(float64(n)))
			asm.DATA(t*wordSize, operand.U32(fraction*(1<<32)))
			t++
		}
	}
	return table
}

// byteSwapMask emits the operand with which VPSHUFB reads each word as big-endian (3.1).
func byteSwapMask() operand.Mem {
	table := asm.GLOBL("byteSwapMask", attr.RODATA|attr.NOPTR)
	for word := range lanes {
		asm.DATA(word*wordSize, operand.U32(0x00010203+0x04040404*(word%4)))
	}
	return table
}

// kernel emits the function for one instruction set.
type kernel struct {
	instructionSet
	k, bigEndian operand.Mem
	schedule     reg.Register // the address of W[0]
}

// generate emits a function that hashes n >= 1 blocks of each message (6.2.2). Vector i of the state is H[i].
func generate(name string, set instructionSet, k, bigEndian operand.Mem) {
	asm.TEXT(name, 0, "func(state *[64]uint32, messages *[8]*byte, n int)")
	state := operand.Mem{Base: asm.Load(asm.Param("state"), asm.GP64())}
	messages := operand.Mem{Base: asm.Load(asm.Param("messages"), asm.GP64())}
	n := asm.Load(asm.Param("n"), asm.GP64())
	out := kernel{
		instructionSet: set,
		k:              k,
		bigEndian:      bigEndian,
		schedule:       alignedLocal(rounds * vectorSize),
	}

	asm.Comment("Step 2: a to h start as the hash value. Step 4 leaves them so for the next block.")
	for i, v := range working {
		asm.VMOVDQU(state.Offset(i*vectorSize), v)
	}
	offset := asm.GP64()
	asm.XORQ(offset, offset)

	asm.Label("block")
	out.loadBlock(messages, offset)
	out.expandSchedule()
	out.compress()

	asm.Comment("Step 4: add a to h to the hash value.")
	for i, v := range working {
		asm.VPADDD(state.Offset(i*vectorSize), v, v)
		asm.VMOVDQU(v, state.Offset(i*vectorSize))
	}
	asm.ADDQ(operand.U8(blockSize), offset)
	asm.DECQ(n)
	asm.JNZ(operand.LabelRef("block"))

	asm.VZEROUPPER()
	asm.RET()
}

// alignedLocal returns the address of size bytes on the stack, in which no vector crosses a cache line.
func alignedLocal(size int) reg.Register {
	address := asm.GP64()
	asm.LEAQ(asm.AllocLocal(size+vectorSize).Offset(vectorSize-1), address)
	asm.ANDQ(operand.I8(-vectorSize), address)
	return address
}

// loadBlock emits step 1 for t = 0 to 15: W[t] is word t of the block. It transposes 4 words of all messages at a time.
func (out kernel) loadBlock(messages operand.Mem, offset reg.Register) {
	asm.Comment("Step 1: W[0] to W[15] are the words of the block.")
	var blocks [lanes]operand.Mem
	for lane := range blocks {
		blocks[lane] = operand.Mem{Base: asm.GP64()}
		asm.MOVQ(messages.Offset(8*lane), blocks[lane].Base)
		asm.ADDQ(offset, blocks[lane].Base)
	}

	rows, pairs := temporary[:4], temporary[4:]
	for t := 0; t < 16; t += 4 {
		// Row i has message i in its low half, and message i+4 in its high half. The halves are transposed separately.
		for i, row := range rows {
			asm.VMOVDQU(blocks[i].Offset(t*wordSize), row.AsX())
			asm.VINSERTI128(operand.U8(1), blocks[i+4].Offset(t*wordSize), row, row)
		}
		asm.VPUNPCKLDQ(rows[1], rows[0], pairs[0]) // words t and t+1 of rows 0 and 1
		asm.VPUNPCKLDQ(rows[3], rows[2], pairs[1]) // words t and t+1 of rows 2 and 3
		asm.VPUNPCKHDQ(rows[1], rows[0], pairs[2]) // words t+2 and t+3 of rows 0 and 1
		asm.VPUNPCKHDQ(rows[3], rows[2], pairs[3]) // words t+2 and t+3 of rows 2 and 3
		asm.VPUNPCKLQDQ(pairs[1], pairs[0], rows[0])
		asm.VPUNPCKHQDQ(pairs[1], pairs[0], rows[1])
		asm.VPUNPCKLQDQ(pairs[3], pairs[2], rows[2])
		asm.VPUNPCKHQDQ(pairs[3], pairs[2], rows[3])
		for i, word := range rows {
			asm.VPSHUFB(out.bigEndian, word, word)
			asm.VMOVDQU(word, operand.Mem{Base: out.schedule, Disp: (t + i) * vectorSize})
		}
	}
}

// expandSchedule emits step 1 for t = 16 to 63: W[t] = σ1(W[t-2]) + W[t-7] + σ0(W[t-15]) + W[t-16].
func (out kernel) expandSchedule() {
	asm.Comment("Step 1: W[16] to W[63].")
	// The last two words stay in registers, because a load would have to wait for their store.
	recent := temporary[:2]
	w15 := temporary[2]
	sum := temporary[3]
	asm.VMOVDQU(operand.Mem{Base: out.schedule, Disp: 14 * vectorSize}, recent[0])
	asm.VMOVDQU(operand.Mem{Base: out.schedule, Disp: 15 * vectorSize}, recent[1])

	out.loop("schedule", 16, func(i int, w, _ operand.Mem) {
		wt := recent[i%2] // It holds W[t-2] at first.
		asm.VMOVDQU(w.Offset(-15*vectorSize), w15)
		out.xorOfShifts(sum, w15, rotr(7), rotr(18), shr(3)) // σ0 (4.6)
		asm.VPADDD(w.Offset(-16*vectorSize), sum, sum)
		asm.VPADDD(w.Offset(-7*vectorSize), sum, sum)
		out.xorOfShifts(w15, wt, rotr(17), rotr(19), shr(10)) // σ1 (4.7)
		asm.VPADDD(w15, sum, wt)
		asm.VMOVDQU(wt, w)
	})
}

// The working variables, as indexes.
const (
	a = iota
	b
	c
	d
	e
	f
	g
	h
)

// compress emits step 3. A round moves no variable: the next round uses the same registers under shifted names.
func (out kernel) compress() {
	asm.Comment("Step 3: the 64 rounds.")
	term := temporary[0]
	out.loop("rounds", 0, func(i int, w, k operand.Mem) {
		v := slices.Concat(working[8-i:], working[:8-i])

		// T1 = h + Σ1(e) + Ch(e, f, g) + K[t] + W[t]
		t1 := v[h]
		asm.VPBROADCASTD(k, term)
		asm.VPADDD(w, term, term)
		asm.VPADDD(term, t1, t1)
		out.ch(term, v[e], v[f], v[g])
		asm.VPADDD(term, t1, t1)
		out.xorOfShifts(term, v[e], rotr(6), rotr(11), rotr(25)) // Σ1 (4.5)
		asm.VPADDD(term, t1, t1)

		// The next e is d + T1.
		asm.VPADDD(t1, v[d], v[d])

		// The next a is T1 + T2, with T2 = Σ0(a) + Maj(a, b, c).
		out.maj(term, v[a], v[b], v[c])
		asm.VPADDD(term, t1, t1)
		out.xorOfShifts(term, v[a], rotr(2), rotr(13), rotr(22)) // Σ0 (4.4)
		asm.VPADDD(term, t1, t1)
	})
}

// loop emits body for t = first to 63, and passes it t mod 8, W[t] and K[t]. It unrolls 8 steps, after which the names of
// the registers repeat. Code that is unrolled completely does not fit in the CPU's cache of decoded instructions.
func (out kernel) loop(label string, first int, body func(i int, w, k operand.Mem)) {
	const unrolled = 8
	w := operand.Mem{Base: asm.GP64()}
	k := operand.Mem{Base: asm.GP64()}
	left := asm.GP64()
	asm.LEAQ(operand.Mem{Base: out.schedule, Disp: first * vectorSize}, w.Base)
	asm.LEAQ(out.k.Offset(first*wordSize), k.Base)
	asm.MOVQ(operand.U32((rounds-first)/unrolled), left)

	asm.Label(label)
	for i := range unrolled {
		body(i, w.Offset(i*vectorSize), k.Offset(i*wordSize))
	}
	asm.ADDQ(operand.U32(unrolled*vectorSize), w.Base)
	asm.ADDQ(operand.U8(unrolled*wordSize), k.Base)
	asm.DECQ(left)
	asm.JNZ(operand.LabelRef(label))
}
