//go:build unix

package fakepve

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

const (
	nodeName    = "pve1"
	dirVariable = "FAKEPVE_DIR"
)

// Fault makes a command go wrong.
type Fault string

const (
	Unreachable Fault = "unreachable" // the cluster file system is down
	Null        Fault = "null"        // exits 0 and prints null
	Ignored     Fault = "ignored"     // exits 0 and does nothing
	Halfway     Fault = "halfway"     // qm set, template or destroy stops within its work on the disks
	Detached    Fault = "detached"    // qm create or template is killed; its worker ends after State.WorkerPolls
)

// State is the whole cluster.
type State struct {
	Guests   map[string]*Guest // by VMID
	Volumes  map[string]Volume // by volume ID
	Storages map[string]string // their types
	Release  string            // of Proxmox VE, such as 9.2
	// Faults apply to the commands that begin with the key, such as "qm template".
	Faults map[string]Fault
	// Worker is the command whose detached worker still runs. It ends after WorkerPolls listings of the tasks.
	Worker      []string
	WorkerPolls int
	Changes     []string // the commands that were meant to change something
}

// Guest is a VM or a container.
type Guest struct {
	Node, Type string
	Config     map[string]string
	NoStats    bool // the cluster's listing lacks its name, as for a new guest or one on a node that is down
	Replicated bool // it has a replication job
	HA         bool // it is an HA resource
}

// Volume is a disk image.
type Volume struct {
	VMID string
	File string // a copy of the imported file
	Busy bool   // it cannot be freed
	// Unlisted is the number of listings that will leave it out. Unreadable also fails direct reads while that lasts.
	Unlisted   int
	Unreadable bool
}

// Node is the node pve1 of a cluster. Each node has the storages local (dir), tank (zfspool), thin (lvmthin) and thick (lvm),
// and all share ceph (rbd). A volume is on the node of its guest, so setting Guest.Node migrates both.
type Node struct {
	Dir string // contains qm and pvesh
}

// Main runs qm or pvesh and exits, if the process was started under that name. Call it first in TestMain.
func Main() {
	program := filepath.Base(os.Args[0])
	if program != "qm" && program != "pvesh" {
		return
	}
	var failure error
	n := Node{os.Getenv(dirVariable)}
	err := n.update(func(s *State) { failure = s.run(n.Dir, append([]string{program}, os.Args[1:]...)) })
	if err := errors.Join(err, failure); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(255)
	}
	syscall.Exit(0) // os.Exit would wait a second under the race detector
}

// New returns an empty node. Its programs are links to the test binary.
func New(t *testing.T) *Node {
	n := &Node{t.TempDir()}
	self, err := os.Executable()
	if err := errors.Join(err, os.Symlink(self, n.Dir+"/qm"), os.Symlink(self, n.Dir+"/pvesh")); err != nil {
		t.Fatal(err)
	}
	n.Edit(t, func(s *State) {
		*s = State{Guests: map[string]*Guest{}, Volumes: map[string]Volume{}, Faults: map[string]Fault{}, Release: "9.2",
			Storages: map[string]string{"local": "dir", "tank": "zfspool", "thin": "lvmthin", "thick": "lvm", "ceph": "rbd"}}
	})
	return n
}

// Env is the environment that the programs need.
func (n *Node) Env() []string { return []string{dirVariable + "=" + n.Dir} }

// Edit changes the state between commands, and returns the result.
func (n *Node) Edit(t *testing.T, edit func(*State)) (result *State) {
	t.Helper()
	if err := n.update(func(s *State) { edit(s); result = s }); err != nil {
		t.Fatal(err)
	}
	return result
}

// State returns a copy of the state.
func (n *Node) State(t *testing.T) *State { return n.Edit(t, func(*State) {}) }

// QM runs qm as an operator would.
func (n *Node) QM(t *testing.T, args ...string) (err error) {
	n.Edit(t, func(s *State) { err = s.run(n.Dir, append([]string{"qm"}, args...)) })
	return err
}

func (n *Node) update(change func(*State)) error {
	lock, err := os.Open(n.Dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	var s State
	file := filepath.Join(n.Dir, "state.json")
	if data, err := os.ReadFile(file); err == nil {
		if err := json.Unmarshal(data, &s); err != nil {
			return err
		}
	}
	change(&s)
	data, _ := json.Marshal(s)
	return errors.Join(os.WriteFile(file+".new", data, 0o600), os.Rename(file+".new", file))
}

// command is a parsed command line.
type command struct {
	line     []string
	operands []string
	options  map[string]string
	fault    Fault
	dir      string
	node     string // on which it runs
}

func parse(dir string, line []string) command {
	c := command{line: line, options: map[string]string{}, dir: dir, node: nodeName}
	for _, arg := range line[2:] {
		if key, value, _ := strings.Cut(arg, "="); strings.HasPrefix(key, "-") {
			c.options[strings.TrimLeft(key, "-")] = value
		} else {
			c.operands = append(c.operands, arg)
		}
	}
	return c
}

func (s *State) run(dir string, line []string) error {
	if len(line) < 3 {
		return errors.New("400 not enough arguments")
	}
	c, text := parse(dir, line), strings.Join(line, " ")
	if len(c.operands) == 0 || len(c.operands) > 1 && line[1] != "clone" {
		return errors.New("400 wrong number of arguments")
	}
	for prefix, fault := range s.Faults {
		if strings.HasPrefix(text, prefix) {
			c.fault = fault
		}
	}
	if line[1] != "get" {
		s.Changes = append(s.Changes, text)
	}
	switch {
	case c.fault == Unreachable:
		return errors.New("ipcc_send_rec[1] failed: Connection refused")
	case c.fault == Null:
		fmt.Println("null")
		return nil
	case c.fault == Ignored:
		return nil
	case line[0] == "qm":
		return s.qm(c)
	}
	return s.pvesh(c)
}

func (g *Guest) digest() string {
	data, _ := json.Marshal(g.Config)
	return fmt.Sprintf("%.20x", sha256.Sum256(data))
}

// Volume returns the volume ID of a drive, such as scsi0.
func (g *Guest) Volume(drive string) string {
	id, _, _ := strings.Cut(g.Config[drive], ",")
	return id
}

func (g *Guest) drives() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.Config)), func(key string) bool { return !driveOption.MatchString(key) })
}
