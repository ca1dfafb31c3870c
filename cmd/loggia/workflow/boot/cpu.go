package boot

import (
	"fmt"
	"regexp"
	"strings"
)

// The features that each level of the x86-64 ABI adds to QEMU's model qemu64. As in Proxmox VE, v3 and v4 include AES.
const (
	level2 = ",+popcnt,+pni,+sse4.1,+sse4.2,+ssse3"
	level3 = level2 + ",+aes,+avx,+avx2,+bmi1,+bmi2,+f16c,+fma,+abm,+movbe,+xsave"
	level4 = level3 + ",+avx512f,+avx512bw,+avx512cd,+avx512dq,+avx512vl"
)

// cpuLevels maps the CPU models that QEMU does not know by name to the features that they add to qemu64. The keys are
// in lower case.
var cpuLevels = map[string]string{
	"x86-64-v1":     "",
	"x86-64-v2":     level2,
	"x86-64-v2-aes": level2 + ",+aes",
	"x86-64-v3":     level3,
	"x86-64-v4":     level4,
}

// cpuName matches a valid name of a CPU model. It allows no comma, which QEMU would read as the start of another option.
var cpuName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)

// CheckCPU rejects a name that cannot be a CPU model for the machine. It does not check that the model exists, because
// only QEMU knows its own models.
func CheckCPU(name string, arm64 bool) error {
	_, isLevel := cpuLevels[strings.ToLower(name)]
	switch {
	case !cpuName.MatchString(name), !isLevel && strings.HasPrefix(strings.ToLower(name), "x86-64-"):
		return fmt.Errorf("%.80q: must be host, x86-64-v1 to x86-64-v4, x86-64-v2-AES or a model of QEMU, without options", name)
	case strings.HasPrefix(name, "custom-"):
		return fmt.Errorf("%q: only Proxmox VE knows its custom models", name)
	case isLevel && arm64:
		return fmt.Errorf("%q: must be an Arm64 model, such as host or cortex-a72", name)
	}
	return nil
}

// cpuOption returns the value of QEMU's -cpu.
func (q qemu) cpuOption(m Machine) string {
	name := strings.ToLower(m.CPU)
	features, isLevel := cpuLevels[name]
	switch {
	case isLevel: // without enforce, QEMU would drop a feature that it lacks, and the guest would get the blame
		return "qemu64,enforce" + features
	case name != "" && name != "host" && name != "max":
		return m.CPU
	case q.kvm:
		return "host"
	case m.Arm64:
		return "max,pauth-impdef=on" // the standard algorithm is slow to emulate
	}
	return "max"
}
