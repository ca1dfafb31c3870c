//go:build hosts

package hosts

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"loggia/testing/harness/fakepve"
)

func TestMain(m *testing.M) {
	fakepve.Main()
	os.Exit(m.Run())
}

// proxmoxHost is an imitation of a Proxmox node. The operator's guests have VMIDs below those of the agent.
type proxmoxHost struct {
	*fakepve.Node
	guests int
}

func (h *proxmoxHost) nextVMID() string {
	h.guests++
	return strconv.Itoa(100 + h.guests)
}

func (h *proxmoxHost) setup(t *testing.T) hostSetup {
	h.Edit(t, func(s *fakepve.State) { clear(s.Guests); clear(s.Volumes) })
	return hostSetup{driver: "proxmox: {storage: local, min_vmid: 9000, max_vmid: 9005, options: {cores: 2}}", env: h.Env(),
		programs: []string{h.Dir + "/qm", h.Dir + "/pvesh"}, changing: `^(qm|pvesh (set|delete))`}
}

func (h *proxmoxHost) revokedState() string { return blocked }

func inAgentsRange(vmid string) bool { return len(vmid) == 4 && vmid != "9000" }

func templateVersion(g *fakepve.Guest) string {
	source, _, _ := strings.Cut(g.Config["description"], ",")
	return source[strings.LastIndex(source, "/")+1:]
}

func (h *proxmoxHost) list(t *testing.T, image string) listing {
	s, l := h.State(t), listing{versions: map[string]string{}}
	for vmid, g := range s.Guests {
		if !inAgentsRange(vmid) {
			continue
		}
		version, name, tags := templateVersion(g), g.Config["name"], g.Config["tags"]
		switch {
		case g.Config["template"] == "1" && name == image+"-stable" && tags == name:
			l.current += version // a duplicate shows
		case g.Config["template"] != "1" || name != image+"-stable-"+version || tags != "":
			version = "VM " + vmid
		}
		if g.Config["lock"] != "" {
			l.versions[version] += blocked
		} else {
			l.versions[version] += usable
		}
	}
	for id, v := range s.Volumes {
		if s.Guests[v.VMID] == nil {
			l.versions[id] = "orphaned"
		}
	}
	return l
}

func (h *proxmoxHost) find(t *testing.T, version string) (string, *fakepve.State) {
	s := h.State(t)
	for vmid, g := range s.Guests {
		if inAgentsRange(vmid) && templateVersion(g) == version {
			return vmid, s
		}
	}
	t.Fatalf("Proxmox does not hold %s", version)
	return "", nil
}

func (h *proxmoxHost) wantDisk(t *testing.T, _, version, raw string) {
	vmid, s := h.find(t, version)
	g := s.Guests[vmid]
	if c := g.Config; c["ostype"] != "l26" || c["bios"] != "ovmf" || c["efidisk0"] == "" || c["cores"] != "2" {
		t.Errorf("the template is %v", c)
	}
	wantSameDisk(t, s.Volumes[g.Volume("scsi0")].File, "qcow2", raw)
}

// unchanged returns a check that a guest keeps its configuration and its OS disk, including that disk's base.
func (h *proxmoxHost) unchanged(t *testing.T, vmid string) func(*testing.T) {
	want := h.State(t).Guests[vmid]
	return func(t *testing.T) {
		s, disk := h.State(t), want.Volume("scsi0")
		base, _, _ := strings.Cut(disk, "/"+vmid+"/")
		if got := s.Guests[vmid]; got == nil || !maps.Equal(got.Config, want.Config) ||
			slices.Contains([]string{s.Volumes[disk].VMID, s.Volumes[base].VMID}, "") {
			t.Errorf("VM %s changed from %v to %v, or lost a disk: %v", vmid, want, got, s.Volumes)
		}
	}
}

// addForeign creates a template in the agent's range of VMIDs, with the markers of a kept one and the current tag.
func (h *proxmoxHost) addForeign(t *testing.T, image string) func(*testing.T) {
	must(t, h.QM(t, "create", "9000", "--name="+image+"-stable-1.0.0", "--tags="+image+"-stable", "--scsi0=local:1",
		"--description=g/"+image+"/1.0.0, managed by loggia agent"))
	must(t, h.QM(t, "template", "9000"))
	return h.unchanged(t, "9000")
}

func (h *proxmoxHost) use(t *testing.T, image, version string) *vm {
	template, _ := h.find(t, version)
	clone := h.nextVMID()
	must(t, h.QM(t, "clone", template, clone, "--name="+image+"-stable"))
	return &vm{check: h.unchanged(t, clone), delete: func(t *testing.T) { must(t, h.QM(t, "destroy", clone)) }}
}

func TestProxmox(t *testing.T) {
	t.Parallel()
	runScenario(t, &proxmoxHost{Node: fakepve.New(t)})
}
