package command

import "loggia/gallery"

func clusterKeyDefs() []Def {
	return from(10, def[ClusterSetKeys, *ClusterSetKeys, noValue](KindClusterSetKeys, "cluster.setKeys"))
}

// ClusterSetKeys records one step of a key rotation. It fails with ErrConflict unless Keys.Serial is the next one.
type ClusterSetKeys struct {
	Keys gallery.ClusterKeys `cbor:"1,keyasint"`
}

func (*ClusterSetKeys) Kind() Kind { return KindClusterSetKeys }

func (c *ClusterSetKeys) Check() error { return c.Keys.Validate() }

// Action names the command's target and verb.
func (*ClusterSetKeys) Action(Resolver) Action { return clusterTarget("keys", "all").action("rotate") }
