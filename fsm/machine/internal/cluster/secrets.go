package cluster

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/tenancy"
	"loggia/fsm/state"
	"loggia/gallery"
)

func secretsReplace(e *apply.Entry, c *command.SecretsReplace) (*apply.None, error) {
	if _, err := clusterSetKeys(e, &command.ClusterSetKeys{Keys: c.Keys}); err != nil {
		return nil, err
	}
	for _, token := range e.AccessTokens() {
		if token.Owner == "" {
			state.Delete(e.Tx, token)
		}
	}
	deleteAll(e.Tx, e.JoinTokens())
	deleteAll(e.Tx, e.HostJoinTokens(""))
	deleteAll(e.Tx, e.SigningKeys())
	deleteAll(e.Tx, e.AllDownloadURLs())
	// A node that repeats its join request needs no token, and the response has the cluster secret.
	deleteAll(e.Tx, e.RequestsOfKind(uint16(command.KindNodeJoin)))
	tenancy.CancelDeployments(e.Tx) // their input is sealed with the old secret, and they run with their caller's rights

	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		newest := row.FormerSecrets[max(0, len(row.FormerSecrets)+1-gallery.MaxLineage):]
		row.FormerSecrets = append(slices.Clone(newest), c.Former)
		return nil
	})
}

func deleteAll[T state.Row](tx *state.Tx, rows []*T) {
	for _, row := range rows {
		state.Delete(tx, row)
	}
}
