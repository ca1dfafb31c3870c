package status

import (
	"fmt"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/health"
	"loggia/node/links"
)

func (s *MemberProblems) link(from, to string) links.Link {
	return s.Links.Link(gallery.NodeID(from), gallery.NodeID(to))
}

func (s *MemberProblems) failed(from, to string) bool {
	return s.Roster.LinkFailed(gallery.NodeID(from), gallery.NodeID(to))
}

// linkProblems returns one problem for each pair of nodes with a failed link that is needed, those of the leader first.
// stranded has the IDs of the nodes that the leader does not reach.
func (s *MemberProblems) linkProblems(members []v1.Member) (out []v1.Problem, stranded []string) {
	failures := s.Roster.FailedLinks()
	if len(failures) == 0 {
		return nil, nil
	}
	byID := map[gallery.NodeID]v1.Member{}
	for _, m := range members {
		byID[gallery.NodeID(m.ID)] = m
	}

	var others []v1.Problem
	needs := LinkNeeds{View: s.State.View(), Roster: s.Roster, Links: s.Links}
	listed := map[links.Ends]bool{}
	for _, ends := range failures {
		pair := links.Ends{From: min(ends.From, ends.To), To: max(ends.From, ends.To)}
		a, b := byID[pair.From], byID[pair.To]
		if listed[pair] || a.Missing() || b.Missing() || !needs.Needed(ends) {
			continue
		}
		listed[pair] = true

		p := s.linkProblem(a, b)
		if b.Leader {
			a, b = b, a
		}
		if !a.Leader {
			others = append(others, p)
			continue
		}
		if s.link(a.ID, b.ID).State == links.Down { // the leader then withdraws the node's stores
			stranded = append(stranded, b.ID)
			p.Node, p.Region = b.Address, b.Region
		}
		p.Detail += fmt.Sprintf("; the node in %s leads, so writes through the other fail", a.Region)
		out = append(out, p)
	}
	return append(out, abridgeLinks(others)...), stranded
}

// maxListedLinks limits the problems of links that do not end at the leader. Those that do are all listed, because
// other problems follow from them.
const maxListedLinks = 5

func abridgeLinks(problems []v1.Problem) []v1.Problem {
	if len(problems) <= maxListedLinks {
		return problems
	}
	rest := len(problems) - (maxListedLinks - 1)
	return append(problems[:maxListedLinks-1], health.LinkDown.New(v1.Problem{
		Subject: "cluster",
		Count:   rest,
		Detail:  fmt.Sprintf("%d more links are down", rest),
		Advice:  `"loggia region links" shows them.`,
	}))
}

func (s *MemberProblems) linkProblem(a, b v1.Member) v1.Problem {
	subject := min(a.Region, b.Region) + " - " + max(a.Region, b.Region)
	keys := []string{a.ID, b.ID}
	if s.link(a.ID, b.ID).State != links.Down {
		a, b = b, a
	}
	format, ports := "%s cannot reach %s: %s", b.Address
	if s.link(b.ID, a.ID).State == links.Down {
		format, ports = "%s and %s cannot reach each other: %s", a.Address+" and "+b.Address
	}
	return health.LinkDown.New(v1.Problem{
		Subject: subject,
		Detail:  fmt.Sprintf(format, nodeName(a.Region, a.Address), nodeName(b.Region, b.Address), s.link(a.ID, b.ID).Error),
		Advice:  "Check the routes and firewalls between them for TCP to " + ports + `. "loggia region links" shows all links.`,
	}, keys...)
}

func nodeName(region, address string) string { return region + " (" + address + ")" }

// leaderProblem says why this node has no leader. It mentions a recovery only if the quorum may really be lost,
// because a recovery beside a working quorum splits the cluster.
func (s *MemberProblems) leaderProblem(peers []v1.RaftPeer) v1.Problem {
	p := health.LeaderProblem()
	if id, ok := s.Links.PeerWithLeader(); ok {
		name := "node " + string(id)
		if i := slices.IndexFunc(peers, func(p v1.RaftPeer) bool { return p.ID == string(id) }); i >= 0 {
			name = nodeName(peers[i].Region, peers[i].Address)
		}
		p.Detail = "no leader reaches this node, but " + name + " has one: writes fail here, and reads may be stale"
		p.Remedy = "Repair the link from the leader to this node, and use another node until then."
		p.Advice = p.Remedy + ` "loggia region links" shows the failed links.`
		return p
	}

	voters := slices.DeleteFunc(slices.Clone(peers), func(p v1.RaftPeer) bool { return !p.Voter })
	quorum := len(voters)/2 + 1
	reachedBy := func(id string) []v1.RaftPeer {
		return slices.DeleteFunc(slices.Clone(voters), func(v v1.RaftPeer) bool { return s.link(id, v.ID).State != links.Up })
	}
	responding := reachedBy(string(s.Self))
	hubs := slices.DeleteFunc(slices.Clone(responding), func(v v1.RaftPeer) bool { return len(reachedBy(v.ID)) < quorum })
	if len(hubs) == 0 && len(responding) < quorum {
		return p
	}

	// Of any quorum of voters that all reach each other, the one with the newest log wins an election.
	group, cause := responding, "none of them reaches a quorum"
	if len(hubs) > 0 {
		hub := hubs[0]
		group = slices.Insert(slices.DeleteFunc(reachedBy(hub.ID), func(v v1.RaftPeer) bool { return v == hub }), 0, hub)
		cause = nodeName(hub.Region, hub.Address) + ", which reaches a quorum, cannot be elected if its Raft log is behind"
	}
	p.Remedy = "A majority of the voters is running. If no election succeeds within a minute, check their links and their logs."
	if failed := s.failedAmong(group[:quorum]); len(failed) > 0 {
		p.Detail = "no leader: links between running voters are down, and " + cause
		p.Remedy = fmt.Sprintf("An election succeeds once %d voters all reach each other. Restore TCP %s.",
			quorum, strings.Join(failed, ", and "))
	}
	p.Advice = p.Remedy
	return p
}

// failedAmong describes the failed links within a group.
func (s *MemberProblems) failedAmong(group []v1.RaftPeer) (failed []string) {
	for i, a := range group {
		for _, b := range group[i+1:] {
			if s.failed(a.ID, b.ID) || s.failed(b.ID, a.ID) {
				failed = append(failed, "between "+nodeName(a.Region, a.Address)+" and "+nodeName(b.Region, b.Address))
			}
		}
	}
	return failed
}

// blameLinks names the link as the cause if the leader has withdrawn a store because it reaches no running node of its
// region.
func blameLinks(roster Roster, members []v1.Member, region string, problems []v1.Problem) []v1.Problem {
	i := slices.IndexFunc(problems, func(p v1.Problem) bool { return p.Code == health.StoreDown.Code })
	leader := slices.IndexFunc(members, func(m v1.Member) bool { return m.Leader })
	if i < 0 || leader < 0 {
		return problems
	}
	var stranded string
	for _, m := range members {
		if m.Region != region || m.Missing() {
			continue
		}
		if !roster.LinkFailed(gallery.NodeID(members[leader].ID), gallery.NodeID(m.ID)) {
			return problems
		}
		stranded = m.Address
	}
	if stranded != "" {
		problems[i].Node = stranded
		problems[i].Advice = "Repair the link from the leader in " + members[leader].Region + " to " + stranded + "."
	}
	return problems
}
