package budget

import (
	"reflect"
	"testing"
)

func TestUsualNodeKeepsTheReleasedSizes(t *testing.T) {
	n := UsualNode()
	got := []int64{n.Packs, n.Reads, n.Scratch, n.ReadCache, n.ReadAhead, n.Imports, n.Templates, n.TemplateBodies}
	for i, mib := range []int64{40, 24, 16, 32, 32, 32, 320, 64} {
		if got[i] != mib<<20 {
			t.Errorf("size %d is %d bytes, want %d MiB", i, got[i], mib)
		}
	}
}

func TestNodeLimitsAreUsableAndGrowWithMemory(t *testing.T) {
	for _, cores := range []int{1, 2, 16, 64} {
		var smaller Node
		for memory := int64(64 << 20); memory <= 1<<40; memory *= 2 {
			n := ForNode(NodeSettings{Memory: memory, Buffers: 33<<20 + 1, ReadCache: 1, Cores: cores})
			if n.Packs+n.Reads+n.Scratch != 33<<20+1 || n.FileBlocks > memory/2 || n.Downloads < 2000 || n.Templates < 176<<20 {
				t.Errorf("%d MiB, %d cores: %+v", memory>>20, cores, n)
			}
			now, before := reflect.ValueOf(n), reflect.ValueOf(smaller)
			for i := range now.NumField() {
				if now.Field(i).Int() < max(1, before.Field(i).Int()) {
					t.Errorf("%d MiB, %d cores: %s is %v after %v", memory>>20, cores, now.Type().Field(i).Name, now.Field(i), before.Field(i))
				}
			}
			smaller = n
		}
	}
}
