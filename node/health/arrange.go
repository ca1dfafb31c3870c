package health

import (
	"cmp"
	"fmt"
	"slices"

	v1 "loggia/api/v1"
)

// These limit how many problems of one kind are listed under one cause, including the entry that summarizes the rest.
// The limit for each subscription keeps one tenant, who can cause any number of problems, from filling the list.
const (
	maxPerSubscription = 5
	maxPerKind         = 50
)

// arrange links problems to their causes, summarizes the numerous ones, and sorts them. It changes its argument.
func arrange(all []v1.Problem) []v1.Problem {
	linkCauses(all)
	all = summarize(all, maxPerSubscription, func(p v1.Problem) string { return p.Subscription })
	all = summarize(all, maxPerKind, func(v1.Problem) string { return "" })
	return inOrderOfCause(all)
}

// linkCauses sets CausedBy where the list has a problem of a kind that the registry names as a cause.
func linkCauses(all []v1.Problem) {
	type cause struct {
		kind   *Kind
		common string
	}
	ids := map[cause]string{}
	for _, p := range slices.Backward(all) { // the first one stays
		kind := kindOf(p)
		if common := kind.reach.of(p); common != "" {
			ids[cause{kind, common}] = p.ID
		}
	}
	for i, p := range all {
		all[i].CausedBy = ""
		for _, kind := range kindOf(p).Follows {
			if id, ok := ids[cause{kind, kind.reach.of(p)}]; ok {
				all[i].CausedBy = id
				break
			}
		}
	}
}

// summarize leaves at most limit entries with the same kind, cause and owner. The last of them counts the rest.
func summarize(all []v1.Problem, limit int, owner func(v1.Problem) string) (out []v1.Problem) {
	type group struct{ code, cause, owner string }
	groupOf := func(p v1.Problem) group { return group{p.Code, p.CausedBy, owner(p)} }
	members := map[group][]v1.Problem{}
	for _, p := range all {
		members[groupOf(p)] = append(members[groupOf(p)], p)
	}
	seen := map[group]int{}
	for _, p := range all {
		g := groupOf(p)
		seen[g]++
		switch {
		case seen[g] < limit, len(members[g]) <= limit, kindOf(p).plural == "":
			out = append(out, p)
		case seen[g] == limit:
			out = append(out, summaryOf(members[g][limit-1:], g.owner))
		}
	}
	return out
}

// summaryOf returns one entry for several problems with the same kind and cause. subscription may be empty.
func summaryOf(rest []v1.Problem, subscription string) v1.Problem {
	count := 0
	since := rest[0].Since
	for _, p := range rest {
		count += max(p.Count, 1)
		if p.Since.Before(since) {
			since = p.Since
		}
	}
	kind := kindOf(rest[0])
	cause := rest[0].CausedBy
	subject := "cluster"
	if subscription != "" {
		subject = "subscription " + subscription
	}
	summary := kind.New(v1.Problem{
		Subject:      subject,
		Subscription: subscription,
		CausedBy:     cause,
		Count:        count,
		Since:        since,
		Detail:       fmt.Sprintf("%d more %s", count, kind.plural),
		Advice:       "Resolve the listed ones to see the others.",
	},
		"summary", cause)
	summary.Remedy = ""
	return summary
}

// inOrderOfCause puts each problem directly after its cause. Among those with the same cause or none, the kinds that
// concern the quorum come first, and then failures and what leads to them.
func inOrderOfCause(all []v1.Problem) []v1.Problem {
	effects := map[string][]v1.Problem{}
	for _, p := range all {
		effects[p.CausedBy] = append(effects[p.CausedBy], p)
	}
	var below func(cause string) []v1.Problem
	below = func(cause string) []v1.Problem {
		problems := effects[cause]
		delete(effects, cause) // an ID that is repeated or empty must not list them again
		var branches [][]v1.Problem
		for _, p := range problems {
			branches = append(branches, append([]v1.Problem{p}, below(p.ID)...))
		}
		slices.SortStableFunc(branches, func(a, b []v1.Problem) int {
			return cmp.Or(urgency(b)-urgency(a), kindOf(a[0]).rank-kindOf(b[0]).rank)
		})
		return slices.Concat(branches...)
	}
	return below("")
}

// urgency rates a problem together with the effects that follow it in branch.
func urgency(branch []v1.Problem) int {
	switch {
	case kindOf(branch[0]).first:
		return 2
	case slices.ContainsFunc(branch, func(p v1.Problem) bool { return p.Severity == failed }):
		return 1
	}
	return 0
}
