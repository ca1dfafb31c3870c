package recovery

import (
	"cmp"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
)

// SecretsReport says what a replacement of the cluster's secrets ends, and what it leaves to the operator.
type SecretsReport struct {
	Ends  Ended `json:"ends"`
	Keeps Kept  `json:"keeps"`
}

// Ended is what stops working, besides all logins and all other nodes.
type Ended struct {
	OperatorTokens []string `json:"operatorTokens,omitempty"`
	JoinTokens     int      `json:"joinTokens"` // of nodes and of hosts
	URLs           int      `json:"urls"`       // download URLs and SAS URLs
	Feeds          []string `json:"feeds,omitempty"`
	Mirrors        []string `json:"mirrors,omitempty"` // those that an operator token has created
	Deployments    []string `json:"deployments,omitempty"`
}

// Kept is what Loggia cannot replace, or must not because clients depend on it.
type Kept struct {
	Stores         []string `json:"stores,omitempty"`     // whose credentials are in the nodes' configurations
	RegionKeys     []string `json:"regionKeys,omitempty"` // the regions that have wrapped a data key
	EncryptionSets []string `json:"encryptionSets,omitempty"`
	Issuers        []string `json:"issuers,omitempty"` // those with a client secret

	// The state has only the hashes of these.
	PrincipalTokens int `json:"principalTokens"`
	ClientSecrets   int `json:"clientSecrets"`
	Hosts           int `json:"hosts"`
}

func reportSecrets(v *state.View) *SecretsReport {
	return &SecretsReport{Ends: endedIn(v), Keeps: keptIn(v)}
}

// endedIn leaves out what had expired at the time of the state.
func endedIn(v *state.View) (e Ended) {
	now := v.Meta().Time
	for _, t := range v.AccessTokens() {
		if t.Owner == "" && !t.Expired(now) {
			e.OperatorTokens = append(e.OperatorTokens, t.Name)
		}
	}
	slices.Sort(e.OperatorTokens)
	e.JoinTokens = count(v.JoinTokens(), func(t *gallery.JoinToken) bool { return t.Uses > 0 && now.Before(t.Expires) })
	e.JoinTokens += count(v.HostJoinTokens(""), func(t *gallery.HostJoinToken) bool {
		return v.HostJoinObstacle(t, now) == ""
	})
	e.URLs = count(v.AllDownloadURLs(), func(u *gallery.DownloadURL) bool { return now.Before(u.Expires) })
	for _, s := range v.AllSnapshots() {
		e.URLs += count(s.Access, func(a gallery.Access) bool { return now.Before(a.Expires) })
	}
	for _, f := range v.Feeds() {
		if !f.Anonymous() {
			e.Feeds = append(e.Feeds, cmp.Or(f.Address, f.Name))
		}
	}
	for _, m := range v.Mirrors("") {
		if m.Principal == "" && m.Token != "" {
			e.Mirrors = append(e.Mirrors, m.Image.String())
		}
	}
	for _, d := range v.RunningDeployments() {
		e.Deployments = append(e.Deployments, d.Ref.Name)
	}
	return e
}

func keptIn(v *state.View) (k Kept) {
	for _, s := range v.Stores("") {
		k.Stores = append(k.Stores, string(s.Region)+"/"+s.Name)
	}
	slices.Sort(k.Stores)
	for _, set := range v.EncryptionSets("") {
		k.EncryptionSets = append(k.EncryptionSets, set.Ref.Name)
		for _, key := range set.Keys {
			k.RegionKeys = append(k.RegionKeys, string(key.Region))
		}
	}
	slices.Sort(k.RegionKeys)
	k.RegionKeys = slices.Compact(k.RegionKeys)
	for _, issuer := range v.Issuers() {
		if issuer.ClientSecret != "" {
			k.Issuers = append(k.Issuers, issuer.Name)
		}
	}

	k.PrincipalTokens = count(v.AccessTokens(), func(t *gallery.AccessToken) bool { return t.Owner != "" && !t.Expired(v.Meta().Time) })
	for _, tenant := range v.Tenants() {
		for _, p := range v.Principals(tenant.ID) {
			k.ClientSecrets += len(p.Secrets)
		}
	}
	for range v.Hosts("") {
		k.Hosts++
	}
	return k
}

func count[T any](all []T, matches func(T) bool) (n int) {
	for _, item := range all {
		if matches(item) {
			n++
		}
	}
	return n
}
