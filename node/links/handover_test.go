package links

import (
	"fmt"
	"testing"
	"time"
)

func TestHandover(t *testing.T) {
	for name, c := range map[string]struct{ nodes, silent, leaders string }{
		"no fault":                          {"ABCx", "", "A"},
		"cut from a voter":                  {"ABC", "AB BA", "AC"},
		"closed port":                       {"ABC", "*A", "AB"},
		"a non-voter cannot connect":        {"ABCx", "xA xB", "AC"},
		"a non-voter cannot be reached":     {"ABCx", "Ax Bx", "AC"},
		"cut between followers":             {"ABC", "BC CB", "A"},
		"a dead voter":                      {"ABC", "*C C*", "A"},
		"a dead non-voter":                  {"ABCx", "*x x*", "A"},
		"each voter misses one node":        {"ABCxyz", "Ax By Cz", "A"},
		"the best voter has no quorum":      {"ABCDExyzu", "Ax Ay Az Au BC BD BE C* D* E*", "A"},
		"a witness passes it on":            {"WAB", "", "WA"},
		"only the witness reaches both":     {"ABW", "AB BA", "AW"},
		"a witness is the last choice":      {"AWBx", "Ax", "AB"},
		"the better voter cannot be called": {"ABCx", "AB Ax Cx CB", "A"},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, c.nodes, func(m *mesh) {
				m.silence(c.silent, 45*time.Second)
				m.expectLeaders(c.leaders)
				<-time.After(3 * time.Minute)
				m.expectLeaders(c.leaders)
			})
		})
	}
}

func TestLeadershipComesToRestWhileLinksFlap(t *testing.T) {
	for _, c := range []struct {
		nodes, first, second string
		moves                int
	}{
		{"ABC", "AC CA", "", 1},
		{"ABCx", "*x x*", "", 0},
		{"ABC", "*C C*", "", 0},
		{"ABW", "AB BA", "", 1},
		{"ABC", "AC CA", "BC CB", 3},
		{"ABCxyz", "Ax Cx Cy By Bz", "Ax Cx Cy", 4},
	} {
		for _, period := range []time.Duration{23 * time.Second, 41 * time.Second, 97 * time.Second} {
			t.Run(fmt.Sprint(c, period), func(t *testing.T) {
				inMesh(t, c.nodes, func(m *mesh) {
					for range 3 {
						m.silence(c.first, period)
						m.silence(c.second, period)
					}
					var rested string
					m.with(func() { rested = m.leaders })
					for range 3 {
						m.silence(c.first, period)
						m.silence(c.second, period)
					}
					m.expectLeaders(rested)
					m.with(func() {
						if len(m.leaders)-1 > c.moves {
							t.Errorf("the leaders were %s", m.leaders)
						}
					})
				})
			})
		}
	}
}

func TestEarlierOutagesDoNotDelayAHandover(t *testing.T) {
	inMesh(t, "ABCx", func(m *mesh) {
		m.silence("*B B*", 30*time.Second)
		m.silence("AC CA", 50*time.Second)
		m.expectLeaders("AB")
	})
	inMesh(t, "ABC", func(m *mesh) {
		m.silence("AC CA", time.Minute)
		m.silence("BC CB", 50*time.Second)
		m.expectLeaders("ABA")
	})
	inMesh(t, "ABC", func(m *mesh) {
		for range 4 {
			m.silence("*C C*", time.Minute)
			m.silence("", time.Minute)
		}
		m.silence("AC CA", 45*time.Second)
		m.expectLeaders("AB")
	})
}

func TestWitnessLeadsOnlyWhileItIsNeeded(t *testing.T) {
	inMesh(t, "ABW", func(m *mesh) {
		if got := fmt.Sprint(m.tables["A"].Preferred(m.members)); got != "[B]" {
			m.t.Errorf("the preferred successors are %s", got)
		}
		m.silence("AB BA", time.Minute)
		m.with(func() { m.declining = "A" })
		m.silence("", secondHoldDown+30*time.Second)
		m.expectLeaders("AWB")
	})
}
