package digest

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// KernelVariable is the environment variable whose value a program passes to SelectKernel. This package cannot read it,
// because the state machine imports the package and must not depend on the environment.
const KernelVariable = "LOGGIA_HASH_KERNEL"

const (
	blockSize = 64 // of SHA-256, in bytes
	maxLanes  = 8
	// maxBlocks limits the blocks per lane in one call of a kernel. The Go scheduler cannot preempt a kernel, and this
	// limit keeps a call below 0.5 ms.
	maxBlocks = 512
)

// hashValue is the words H0 to H7 of one message.
type hashValue [8]uint32

// laneState holds the hash values of all lanes, in the order that a kernel needs.
type laneState [8 * maxLanes]uint32

// kernel is code that hashes several messages at once, each in its own lane (ADR 32).
type kernel struct {
	name      string
	supported bool // by this CPU
	lanes     int
	minLanes  int // With fewer messages than this, crypto/sha256 is faster.

	// position returns the index in a laneState of one word of a lane's hash value.
	position func(lane, word int) int
	// blocks hashes n >= 1 blocks in every lane. It reads no byte beyond them.
	blocks func(state *laneState, messages *[maxLanes]*byte, n int)
}

// scalar is the fallback kernel, which leaves all hashing to crypto/sha256. Its minLanes exceeds its lanes, so gains
// always returns false.
var scalar = &kernel{
	name:      "scalar",
	supported: true,
	lanes:     1,
	minLanes:  2,
}

func (k *kernel) gains(messages int) bool { return min(messages, k.lanes) >= k.minLanes }

func (k *kernel) setValue(state *laneState, lane int, value hashValue) {
	for i, word := range value {
		state[k.position(lane, i)] = word
	}
}

func (k *kernel) value(state *laneState, lane int) (value hashValue) {
	for i := range value {
		value[i] = state[k.position(lane, i)]
	}
	return value
}

// knownAnswer is the SHA-256 of the digests that passesSelfTest computes.
const knownAnswer = "a3c8038a633c5b605a1aea476acf065c4bba115a8cd2245a311388b671fe0ce8"

// passesSelfTest hashes messages of unequal lengths. They use every lane, both forms of padding, and the handover to and
// from crypto/sha256.
func (k *kernel) passesSelfTest() bool {
	data := make([]byte, 2048)
	for i := range data {
		data[i] = byte(i % 251)
	}
	messages := [][]byte{data}
	for i := range 2 * maxLanes {
		messages = append(messages, data[i:][:29*i])
	}
	sums := make([]Digest, len(messages))
	k.sums(sums, messages)

	streams := []*Stream{NewStream(nil), NewStream(data[:1]), NewStream(data[:100])}
	k.writeAll(streams, data)
	for _, s := range streams {
		sums = append(sums, s.Sum())
	}

	all := NewStream(nil)
	for _, sum := range sums {
		all.Write(sum[:])
	}
	return all.Sum().String() == knownAnswer
}

// Selection describes the kernel that this process uses.
type Selection struct {
	Name   string
	Lanes  int    // how many messages it hashes at once
	Failed string // the kernel that was chosen first, if that has failed its self-test

	kernel *kernel
}

// Warning explains a failed self-test. It is empty if there was none.
func (s Selection) Warning() string {
	if s.Failed == "" {
		return ""
	}
	return fmt.Sprintf("the SHA-256 kernel %s gave a wrong answer in its self-test, so this process uses the slower kernel %s",
		s.Failed, s.Name)
}

var selected atomic.Pointer[Selection]

// Kernel returns the kernel in use. Without a call of SelectKernel, that is the preferred one of this CPU.
func Kernel() Selection {
	if selected.Load() == nil {
		selected.CompareAndSwap(nil, selfTested(supportedKernels()[0]))
	}
	return *selected.Load()
}

// SelectKernel makes the process use the named kernel. Case does not matter. The names "" and "auto" select the preferred
// one of this CPU.
func SelectKernel(name string) error {
	supported := supportedKernels()
	i := 0
	if name != "" && !strings.EqualFold(name, "auto") {
		i = slices.IndexFunc(supported, func(k *kernel) bool { return strings.EqualFold(k.name, name) })
	}
	if i < 0 {
		return fmt.Errorf("%.80q is not a SHA-256 kernel that this CPU and build support: use auto, %s",
			name, strings.Join(KernelNames(), ", "))
	}
	selected.Store(selfTested(supported[i]))
	return nil
}

// KernelNames lists the kernels that this CPU and build support, the preferred one first.
func KernelNames() (names []string) {
	for _, k := range supportedKernels() {
		names = append(names, k.name)
	}
	return names
}

func supportedKernels() []*kernel {
	return slices.DeleteFunc(slices.Clone(kernels), func(k *kernel) bool { return !k.supported })
}

// selfTested selects k if it passes its self-test, and otherwise crypto/sha256.
func selfTested(k *kernel) *Selection {
	s := &Selection{kernel: k}
	if k != scalar && !k.passesSelfTest() {
		s.Failed = k.name
		s.kernel = scalar
	}
	s.Name = s.kernel.name
	s.Lanes = s.kernel.lanes
	return s
}
