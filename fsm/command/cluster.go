package command

import "loggia/gallery"

// FirstReleasedVersion is the cluster version of the oldest release that this binary can share a cluster with.
const FirstReleasedVersion = 9

func clusterDefs() []Def {
	return append([]Def{
		def[ClusterInit, *ClusterInit, gallery.Cluster](KindClusterInit, "cluster.init"),
		def[ClusterSetVersion, *ClusterSetVersion, noValue](KindClusterSetVersion, "cluster.setVersion"),
		def[ClusterSetGeneration, *ClusterSetGeneration, noValue](KindClusterSetGeneration, "cluster.setGeneration"),
	}, from(3, def[ClusterSetCollection, *ClusterSetCollection, noValue](KindClusterSetCollection, "cluster.setCollection"))...)
}

// ClusterInit bootstraps the cluster. It fails with ErrConflict if that has already happened. Its result is the
// *gallery.Cluster.
type ClusterInit struct {
	Cluster gallery.Cluster `cbor:"1,keyasint"` // apply sets Created; Version 0 means 1
}

// ClusterSetVersion raises the cluster version, once every member supports the new one. It cannot lower it.
type ClusterSetVersion struct {
	Version uint32 `cbor:"1,keyasint"`
}

// ClusterSetGeneration raises the cluster's generation after a recovery (C8). From cluster version 3 on, it turns
// garbage collection off. From version 9 on, it also marks every repository for reindexing.
type ClusterSetGeneration struct {
	Generation uint64 `cbor:"1,keyasint"`
}

// ClusterSetCollection turns garbage collection on or off in all regions.
type ClusterSetCollection struct {
	Off bool `cbor:"1,keyasint,omitempty"`
}

func (*ClusterSetCollection) Kind() Kind { return KindClusterSetCollection }

func (*ClusterSetCollection) Check() error { return nil }

func (*ClusterInit) Kind() Kind          { return KindClusterInit }
func (*ClusterSetVersion) Kind() Kind    { return KindClusterSetVersion }
func (*ClusterSetGeneration) Kind() Kind { return KindClusterSetGeneration }

func (c *ClusterInit) Check() error { return c.Cluster.Validate() }

func (c *ClusterSetVersion) Check() error { return positive("version", uint64(c.Version)) }

func (c *ClusterSetGeneration) Check() error { return positive("generation", c.Generation) }
