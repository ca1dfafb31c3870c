package boot

import "testing"

func TestCPUModels(t *testing.T) {
	for name, want := range map[string]string{
		"":              "max",
		"host":          "max",
		"Nehalem":       "Nehalem",
		"x86-64-v2-AES": "qemu64,enforce,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3,+aes",
	} {
		if got := (qemu{}).cpuOption(Machine{CPU: name}); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
	for _, name := range []string{"", "host,+vmx", "-help", "x86-64-v9", "custom-mine"} {
		if CheckCPU(name, false) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	if CheckCPU("x86-64-v3", true) == nil || CheckCPU("x86-64-v3", false) != nil || CheckCPU("cortex-a72", true) != nil {
		t.Error("a level must be accepted only for x64")
	}
}
