package digest

import (
	"strings"
	"testing"
)

func TestSelectKernel(t *testing.T) {
	defer selected.Store(nil)
	names := KernelNames()
	want := map[string]string{
		"":     names[0],
		"auto": names[0],
	}
	for _, name := range names {
		want[name] = name
		want[strings.ToUpper(name)] = name
	}
	for name, kernel := range want {
		if err := SelectKernel(name); err != nil || Kernel().Name != kernel || Kernel().Warning() != "" {
			t.Errorf("SelectKernel(%q): got %+v and error %v, want %s", name, Kernel(), err, kernel)
		}
	}

	refused := []string{"avx", "fastest"}
	for _, k := range kernels {
		if !k.supported {
			refused = append(refused, k.name)
		}
	}
	for _, name := range refused {
		err := SelectKernel(name)
		if err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), strings.Join(names, ", ")) {
			t.Errorf("SelectKernel(%q): got error %v, want one with the value and the choices", name, err)
		}
	}
}

func TestKnownAnswerIsThatOfTheStandardLibrary(t *testing.T) {
	if !scalar.passesSelfTest() {
		t.Error("crypto/sha256 does not give the known answer")
	}
}

func TestAKernelWithAWrongLaneIsNotUsed(t *testing.T) {
	defer func(all []*kernel) {
		kernels = all
		selected.Store(nil)
	}(kernels)

	for _, sound := range supportedKernels() {
		for lane := 0; sound != scalar && lane < sound.lanes; lane++ {
			broken := *sound
			broken.blocks = func(state *laneState, messages *[maxLanes]*byte, n int) {
				sound.blocks(state, messages, n)
				state[sound.position(lane, 7)] ^= 1
			}
			kernels = []*kernel{&broken, scalar}
			selected.Store(nil)

			out := make([]Digest, maxLanes)
			Sums(out, make([][]byte, maxLanes))
			if got := Kernel(); out[lane] != Of(nil) || got.Name != "scalar" || !strings.Contains(got.Warning(), sound.name) {
				t.Errorf("lane %d of %s is wrong: got the digest %s from %+v", lane, sound.name, out[lane], got)
			}
		}
	}
}
