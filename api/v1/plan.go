package v1

// VersionPlanRequest has the settings that a publisher names for a new version.
type VersionPlanRequest struct {
	Location      string         `json:"location,omitempty"`
	TargetRegions []TargetRegion `json:"targetRegions,omitempty"`
	ReplicaCount  int            `json:"replicaCount,omitempty"`
	StorageClass  string         `json:"storageAccountType,omitempty"`
	EncryptionSet string         `json:"encryptionSet,omitempty" omitted:"for the default encryption"` // ARM id
	// IgnoreDefaults takes nothing from the image's defaults or its other versions.
	IgnoreDefaults bool `json:"ignoreDefaults,omitempty"`
}

// VersionPlan has the settings of a new version: those of the request, completed from the image's defaults and then from
// its newest release. A client opens its uploads and writes the version with them.
type VersionPlan struct {
	Location      string         `json:"location"`
	TargetRegions []TargetRegion `json:"targetRegions"`
	EncryptionSet string         `json:"encryptionSet,omitempty"` // ARM id

	RegionsFrom    string    `json:"regionsFrom,omitempty"`    // the version whose regions are inherited
	EncryptionFrom string    `json:"encryptionFrom,omitempty"` // the version whose encryption set is inherited
	Warnings       []Warning `json:"warnings,omitempty"`
}

// WarningRegionSkipped is the code of a Warning that a region is not inherited, because it takes no new versions.
const WarningRegionSkipped = "RegionSkipped"
