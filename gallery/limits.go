package gallery

// Limits per subscription and region, as in Azure.
const (
	MaxGalleries   = 100
	MaxDefinitions = 1000
	MaxVersions    = 10000
)

// Limits that apply across all regions.
const (
	MaxAppVersions     = 300 // of one application definition; Azure's limit
	MaxVersionReplicas = 100 // per version, over all regions; replaced by MaxReplicas in cluster version 10
	MaxResourceGroups  = 980 // of one subscription; Azure's limit
	MaxSnapshots       = 50000
	MaxAssignments     = 4000 // in one subscription; Azure's limit
)

// Limits of a tenant or the cluster.
const (
	MaxRoles   = 5000
	MaxIssuers = 32
)
