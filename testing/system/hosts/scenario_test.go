//go:build hosts

package hosts

import (
	"fmt"
	"maps"
	"testing"
)

// platform is a platform as its operator sees it. Its methods use the platform's own tools, never the driver's code.
// Each run of the scenario has an image of its own, whose name is a DNS label.
type platform interface {
	setup(t *testing.T) hostSetup
	// revokedState is what the listing says about a revoked version: usable, blocked, or "" if it is deleted.
	revokedState() string
	// list returns all that the platform holds of an image, except what addForeign and use have created.
	list(t *testing.T, image string) listing
	// wantDisk checks the content and the settings (Linux, x64, UEFI) of an installed version.
	wantDisk(t *testing.T, image, version, raw string)
	// addForeign creates objects that resemble the agent's. The function that it returns checks that they are unchanged.
	addForeign(t *testing.T, image string) (check func(*testing.T))
	// use creates a VM from a version. It returns nil if the driver cannot see VMs, and so prunes their versions too.
	use(t *testing.T, image, version string) *vm
}

// The states of a version on a platform.
const (
	usable  = "usable"  // a new VM can be created from it
	blocked = "blocked" // the platform holds it, and refuses new VMs
)

type listing struct {
	current  string            // a version, or "" if none is current
	versions map[string]string // their states; a partial or unknown object is listed under any other key
}

type vm struct {
	check  func(*testing.T) // fails if the VM was harmed
	delete func(*testing.T)
}

// runScenario runs the scenario with an agent that keeps running, and then once for each kill point.
func runScenario(t *testing.T, p platform) {
	c := startCluster(t)
	t.Run("running", func(t *testing.T) {
		s := newScenario(t, c, p, "running")
		s.agent.start(t)
		s.converge = func(want listing) { eventually(t, func() error { return s.compare(want) }) }
		s.play()
	})
	for point, kills := 1, 1; kills > 0 && !t.Failed(); point++ {
		kills = 0
		t.Run(fmt.Sprint("kill point ", point), func(t *testing.T) {
			s := newScenario(t, c, p, fmt.Sprintf("kill%02d", point))
			s.converge = func(want listing) {
				if s.killAndResume(point, want) {
					kills++
				}
			}
			s.play()
			s.agent.converge(t)
			if t.Logf("%d steps reached the kill point", kills); kills == 0 && point <= 2 {
				t.Error("hostSetup.changing matches no command")
			}
		})
	}
}

type scenario struct {
	t            *testing.T
	cluster      *cluster
	platform     platform
	image        string
	agent        *agent
	converge     func(want listing) // returns once the platform lists that
	current      string             // before the step
	vms          map[string]*vm     // by version
	checkForeign func(*testing.T)
}

func newScenario(t *testing.T, c *cluster, p platform, image string) *scenario {
	c.loggia(t, "image", "create", "g/"+image)
	return &scenario{t: t, cluster: c, platform: p, image: image, agent: c.addAgent(t, image, p.setup(t)),
		vms: map[string]*vm{}, checkForeign: p.addForeign(t, image)}
}

// play runs all steps. The agent keeps 2 versions.
func (s *scenario) play() {
	t, c, image := s.t, s.cluster, "g/"+s.image
	type states = map[string]string
	revoked := s.platform.revokedState()

	before := c.servedBytes(t)
	c.release(t, s.image, "1.0.0")
	s.expect("first release", "1.0.0", states{"1.0.0": usable})
	if c.servedBytes(t) < before+diskSize {
		t.Fatal("the node's metrics do not show the download")
	}

	c.loggia(t, "version", "revoke", image+"/1.0.0", "--reason", "--all; $(reboot)")
	s.expect("revoke the only version", "", states{"1.0.0": revoked})
	c.loggia(t, "version", "revoke", image+"/1.0.0", "--undo")
	s.expect("undo the revocation", "1.0.0", states{"1.0.0": usable})

	c.release(t, s.image, "2.0.0")
	s.expect("move", "2.0.0", states{"1.0.0": usable, "2.0.0": usable})

	before = c.servedBytes(t)
	c.loggia(t, "channel", "rollback", image+"/stable")
	s.expect("roll back", "1.0.0", states{"1.0.0": usable, "2.0.0": usable})
	c.loggia(t, "channel", "set", image+"/stable", "2.0.0")
	s.expect("move to a kept version", "2.0.0", states{"1.0.0": usable, "2.0.0": usable})
	if served := c.servedBytes(t) - before; served != 0 {
		t.Errorf("switching between kept versions downloaded %.0f bytes", served)
	}

	for _, version := range []string{"1.0.0", "2.0.0"} {
		if vm := s.platform.use(t, s.image, version); vm != nil {
			s.vms[version] = vm
		}
	}
	c.loggia(t, "version", "revoke", image+"/2.0.0", "--reason", "bad kernel")
	s.expect("revoke a version in use", "1.0.0", states{"1.0.0": usable, "2.0.0": revoked})
	c.loggia(t, "version", "revoke", image+"/2.0.0", "--undo")
	s.expect("undo that revocation", "2.0.0", states{"1.0.0": usable, "2.0.0": usable})

	inUse := ""
	if len(s.vms) > 0 {
		inUse = usable
	}
	c.release(t, s.image, "3.0.0")
	s.expect("spare a version in use", "3.0.0", states{"1.0.0": inUse, "2.0.0": usable, "3.0.0": usable})
	for version, vm := range s.vms {
		vm.delete(t)
		delete(s.vms, version)
	}
	c.release(t, s.image, "4.0.0")
	s.expect("prune", "4.0.0", states{"3.0.0": usable, "4.0.0": usable})
}

// expect lets the agent work, and checks the platform. A version with the state "" must not be listed.
func (s *scenario) expect(step, current string, versions map[string]string) {
	s.t.Log(step)
	maps.DeleteFunc(versions, func(_, state string) bool { return state == "" })
	s.converge(listing{current, versions})
	s.current = current
	s.checkUnharmed(current)
}

func (s *scenario) compare(want listing) error {
	if got := s.platform.list(s.t, s.image); got.current != want.current || !maps.Equal(got.versions, want.versions) {
		return fmt.Errorf("the platform lists %+v, want %+v", got, want)
	}
	return nil
}

// checkUnharmed checks what must hold even while the agent is interrupted.
func (s *scenario) checkUnharmed(current string) {
	if current != "" {
		s.platform.wantDisk(s.t, s.image, current, s.cluster.disk(s.t, s.image, current))
	}
	for _, vm := range s.vms {
		vm.check(s.t)
	}
	s.checkForeign(s.t)
}

// killAndResume runs the agent up to a kill point, and then to the end. It reports whether the point was reached.
func (s *scenario) killAndResume(point int, want listing) bool {
	log, killed, err := s.agent.once(s.t, point)
	if killed {
		// A platform that needs 2 writes for a switch has no current version between them.
		current := s.platform.list(s.t, s.image).current
		if current != s.current && current != want.current && current != "" {
			s.t.Fatalf("after the kill, %s is current:\n%s", current, log)
		}
		s.checkUnharmed(current)
		var resumed string
		resumed, _, err = s.agent.once(s.t, 0)
		log += "(killed)\n" + resumed
	}
	if err != nil {
		s.t.Fatalf("the agent failed (%v):\n%s", err, log)
	}
	if err := s.compare(want); err != nil {
		s.t.Fatalf("%v\n%s", err, log)
	}
	return killed
}
