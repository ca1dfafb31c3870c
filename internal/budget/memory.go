package budget

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"loggia/internal/textinput"
)

// MemoryVariable names the environment variable that replaces the default for the most memory that transfers may raise a
// process to. Its value is a size such as 512MiB, or a number of bytes, as Kubernetes writes a pod's memory request.
const MemoryVariable = "LOGGIA_MEMORY_BUDGET"

const (
	// Usual is the memory of a process with near stores and few cores, in bytes.
	Usual = 256 << 20
	// Code is what the program's code and its sockets need beyond the memory that the Go runtime counts.
	Code = 48 << 20
	// A long link or many cores may raise a process up to maxDefault, and to 1/machineShare of the machine or cgroup.
	maxDefault   = 1 << 30
	machineShare = 4
	// assumedMachine is the memory of a machine that does not report it as Linux does.
	assumedMachine = 2 << 30

	// The transfers of a client get half of a small limit for their buffers, from minBuffers to usualBuffers.
	minBuffers, usualBuffers = 32 << 20, 64 << 20
)

// Default returns the most that a process may use if the user has set no limit. root is the file system's root.
func Default(root fs.FS) int64 {
	cgroup := OfCgroup(root)
	most, _ := fromVariable()
	if most == 0 {
		most = max(Usual, min(maxDefault, min(ofMachine(root), cgroup)/machineShare))
	}
	return min(most, cgroup)
}

// CheckVariable returns an error if MemoryVariable has an invalid value.
func CheckVariable() error {
	_, err := fromVariable()
	return err
}

// fromVariable returns 0 if the variable is unset or 0, which is how Kubernetes writes a missing request.
func fromVariable() (int64, error) {
	n, err := textinput.ParseBytes(cmp.Or(textinput.Trim(os.Getenv(MemoryVariable)), "0"))
	if err != nil {
		return 0, fmt.Errorf("%s=%w; correct or unset it", MemoryVariable, err)
	}
	return n, nil
}

// clientMemory returns the most that a process may use if it is not a node: GOMEMLIMIT within the cgroup's limit, or else Default.
func clientMemory(root fs.FS) int64 {
	if env := os.Getenv("GOMEMLIMIT"); env != "" && env != "off" {
		return min(debug.SetMemoryLimit(-1), OfCgroup(root))
	}
	return Default(root)
}

// clientBuffers returns the bytes of buffers that the transfers of a client may hold within a limit.
func clientBuffers(limit int64) int64 {
	return max(minBuffers, min(usualBuffers, limit/2)) + Spare(limit)
}

// Spare returns how many bytes of buffers fit into a limit beyond the usual ones. It leaves room for garbage.
func Spare(limit int64) int64 { return max(0, limit-Usual) / 4 * 3 }

func ofMachine(root fs.FS) int64 {
	text, _ := fs.ReadFile(root, "proc/meminfo")
	fields := strings.Fields(string(text))
	if len(fields) < 2 || fields[0] != "MemTotal:" {
		return assumedMachine
	}
	kib, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return assumedMachine
	}
	return kib << 10
}

// OfCgroup returns the lowest memory limit of the process's cgroup and its parents, in cgroup v1 or v2.
func OfCgroup(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // a file that is missing sets no limit
	for line := range strings.Lines(string(groups)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(line, ":")
		for _, file := range map[string][]string{"": {"memory.max", "memory.high"}, "memory": {"memory.limit_in_bytes"}}[controller] {
			dir := "sys/fs/cgroup/" + controller
			for name := range strings.SplitSeq(group, "/") {
				dir = path.Join(dir, name)
				text, _ := fs.ReadFile(root, dir+"/"+file)
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
					limit = min(limit, n)
				}
			}
		}
	}
	return limit
}
