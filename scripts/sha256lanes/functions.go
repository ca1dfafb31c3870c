package main

import (
	asm "github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

type vector = reg.VecPhysical

// The vector registers are assigned here, because avo could choose one of the 16 that AVX2 lacks.
var (
	working   = []vector{reg.Y0, reg.Y1, reg.Y2, reg.Y3, reg.Y4, reg.Y5, reg.Y6, reg.Y7} // a to h
	temporary = []vector{reg.Y8, reg.Y9, reg.Y10, reg.Y11, reg.Y12, reg.Y13, reg.Y14, reg.Y15}
	scratch   = temporary[6:]
)

// instructionSet emits the functions of 4.1.2. Each may overwrite scratch, and dst must differ from its inputs.
// In Go's assembly, the destination is the last operand.
type instructionSet interface {
	// ch computes (x AND y) XOR (NOT x AND z) (4.2).
	ch(dst, x, y, z vector)
	// maj computes (x AND y) XOR (x AND z) XOR (y AND z) (4.3).
	maj(dst, x, y, z vector)
	// xorOfShifts computes p(x) XOR q(x) XOR r(x), which is the form of Σ0, Σ1, σ0 and σ1 (4.4 to 4.7).
	xorOfShifts(dst, x vector, p, q, r shift)
}

// shift is ROTR or SHR (3.2).
type shift struct {
	bits    operand.U8
	rotates bool
}

func rotr(bits operand.U8) shift { return shift{bits, true} }
func shr(bits operand.U8) shift  { return shift{bits, false} }

// avx2 has no rotation, so it uses the definition ROTR n (x) = (x >> n) OR (x << 32-n).
type avx2 struct{}

// ch uses the equivalent form ((y XOR z) AND x) XOR z.
func (avx2) ch(dst, x, y, z vector) {
	asm.VPXOR(y, z, dst)
	asm.VPAND(x, dst, dst)
	asm.VPXOR(z, dst, dst)
}

// maj uses the equivalent form ((y XOR z) AND x) XOR (y AND z).
func (avx2) maj(dst, x, y, z vector) {
	asm.VPXOR(y, z, dst)
	asm.VPAND(x, dst, dst)
	asm.VPAND(y, z, scratch[0])
	asm.VPXOR(scratch[0], dst, dst)
}

// xorOfShifts joins the two parts of a rotation with XOR too, since they have no bit in common.
func (avx2) xorOfShifts(dst, x vector, p, q, r shift) {
	for i, s := range []shift{p, q, r} {
		term := scratch[0]
		if i == 0 {
			term = dst
		}
		asm.VPSRLD(s.bits, x, term)
		if s.rotates {
			asm.VPSLLD(32-s.bits, x, scratch[1])
			asm.VPXOR(scratch[1], term, term)
		}
		if i > 0 {
			asm.VPXOR(term, dst, dst)
		}
	}
}

// avx512 uses AVX-512VL on 256-bit registers. It has rotations, and VPTERNLOGD for any function of three bits.
type avx512 struct{}

// The operand of VPTERNLOGD is a truth table. A formula gives its own table when it is applied to these three columns.
const (
	columnX = 0b11110000
	columnY = 0b11001100
	columnZ = 0b10101010
)

func (avx512) ch(dst, x, y, z vector) {
	asm.VMOVDQA(x, dst)
	asm.VPTERNLOGD(operand.U8((columnX&columnY)^(^columnX&columnZ)), z, y, dst)
}

func (avx512) maj(dst, x, y, z vector) {
	asm.VMOVDQA(x, dst)
	asm.VPTERNLOGD(operand.U8((columnX&columnY)^(columnX&columnZ)^(columnY&columnZ)), z, y, dst)
}

func (avx512) xorOfShifts(dst, x vector, p, q, r shift) {
	terms := []vector{dst, scratch[0], scratch[1]}
	for i, s := range []shift{p, q, r} {
		if s.rotates {
			asm.VPRORD(s.bits, x, terms[i])
		} else {
			asm.VPSRLD(s.bits, x, terms[i])
		}
	}
	asm.VPTERNLOGD(operand.U8(columnX^columnY^columnZ), terms[2], terms[1], dst)
}
