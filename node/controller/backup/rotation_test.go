package backup

import (
	"slices"
	"testing"
	"time"
)

func TestRotation(t *testing.T) {
	// A file's index is also its time in minutes. The files up to 190 are from before a disaster.
	for name, c := range map[string]struct {
		rotation
		written, want []uint64
	}{
		"the oldest go":         {rotation{}, []uint64{240, 300}, []uint64{120, 180, 240, 300}},
		"a burst keeps history": {rotation{}, []uint64{191, 192, 193, 194, 195}, []uint64{60, 120, 180, 195}},
		"nodes rejoin": {rotation{recovered: 200, held: true}, []uint64{200, 201, 202, 203, 204, 205},
			[]uint64{60, 120, 180, 190, 200, 203, 204, 205}},
		"the hold is released": {rotation{recovered: 200}, []uint64{200, 201, 202}, []uint64{120, 180, 190, 202}},
	} {
		c.keep, c.interval = 4, time.Hour
		var files []file
		for _, index := range append([]uint64{60, 120, 180, 190}, c.written...) {
			files = append(files, file{index: index, time: time.Unix(int64(index)*60, 0)})
			surplus := c.surplus(files)
			files = slices.DeleteFunc(files, func(f file) bool { return slices.Contains(surplus, f) })
		}
		if !slices.EqualFunc(files, c.want, func(f file, index uint64) bool { return f.index == index }) {
			t.Errorf("%s: kept %v, want %v", name, files, c.want)
		}
	}
}

func TestBusyDaysKeepTheWeek(t *testing.T) {
	r := rotation{keep: 28, interval: 6 * time.Hour}
	var files []file
	now := time.Unix(0, 0)
	write := func(after time.Duration) {
		now = now.Add(after)
		files = append(files, file{index: uint64(now.Unix()), time: now})
		surplus := r.surplus(files)
		files = slices.DeleteFunc(files, func(f file) bool { return slices.Contains(surplus, f) })
	}
	for range r.keep {
		write(r.interval)
	}
	for range 8 * 24 * time.Hour / changeInterval {
		write(changeInterval)
		if len(files) != r.keep || files[r.keep-1].time != now || now.Sub(files[0].time) < time.Duration(r.keep-2)*r.interval {
			t.Fatalf("at %v: kept %v", now, files)
		}
	}
}
