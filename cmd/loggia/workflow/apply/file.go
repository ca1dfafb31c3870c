// Package apply exports the settings of a subscription as a YAML file, and makes a cluster match such a file.
//
// Both the file and the cluster are read into a File, which is flattened into resources. Each resource has a settings
// struct, whose methods read and write that one kind. Comparing, ordering and pruning are the same for all kinds.
package apply

import "time"

// File is the format of loggia export and loggia apply. The comments of its fields appear in the JSON Schema.
//
// The tag choices lists the values of a field, with the default first. The tag apply has these options:
//
//	immutable  cannot change after creation
//	keep       if the file omits it, the stored value stays
//	name       refers to something by name, in any case
//	region     the name of a region
//	separate   holds resources of their own, which are not compared as a field
//	set        a list whose order and duplicates do not matter
//	unstored   says how to make a change, and is never a change itself
//	url        its query may be a secret
//
// The tag protects marks a field whose return to the default removes a protection, and holds the plan's warning.
//
// The yaml option nonempty marks a field whose default grants or trusts more than a value would. A template with an unset
// variable must not select that default.
type File struct {
	Subscription       string                    `yaml:"subscription"` // name or id; default: the selected one
	ResourceGroups     map[string]*ResourceGroup `yaml:"resourceGroups"`
	EncryptionSets     map[string]*EncryptionSet `yaml:"encryptionSets"` // by NAME or GROUP/NAME
	Principals         map[string]*Principal     `yaml:"principals"`     // by name; users by user name
	Roles              map[string]*Role          `yaml:"roles"`          // custom roles
	Galleries          map[string]*Gallery       `yaml:"galleries"`
	Access             `yaml:",inline"`
	ClusterAssignments Assignments `yaml:"clusterAssignments"` // roles at the root scope, by principal
}

// Assignments lists the roles of each principal at one scope.
type Assignments map[string][]string

// Access is what can be attached to a subscription, a resource group, a gallery or a definition.
type Access struct {
	Assignments Assignments      `yaml:"assignments"` // roles at this scope, by principal
	Locks       map[string]*Lock `yaml:"locks"`       // locks on this scope
}

type Lock struct {
	Level string `yaml:"level" choices:"CanNotDelete,ReadOnly" protects:"the lock will allow changes"`
	Notes string `yaml:"notes"`
}

type ResourceGroup struct {
	GroupSettings `yaml:",inline"`
	Access        `yaml:",inline"`
}

type GroupSettings struct {
	Location string            `yaml:"location" apply:"immutable,keep,region"` // default: the region of the node
	Tags     map[string]string `yaml:"tags"`
}

type EncryptionSet struct {
	SetSettings `yaml:",inline"`
	Assignments Assignments `yaml:"assignments"` // roles on this set, by principal
}

type SetSettings struct {
	Location   string            `yaml:"location" apply:"immutable,keep,region"` // default: the region of the node
	Key        string            `yaml:"key"`                                    // in the key providers; default: the set's name
	AutoRotate bool              `yaml:"autoRotate" protects:"the set will no longer follow new versions of its key"`
	Tags       map[string]string `yaml:"tags"`
}

type Principal struct {
	PrincipalSettings    `yaml:",inline"`
	Membership           `yaml:",inline"`
	FederatedCredentials map[string]*FederatedCredential `yaml:"federatedCredentials"`
}

type PrincipalSettings struct {
	Kind        string `yaml:"kind" apply:"immutable" choices:"ServicePrincipal,User,Group"`
	DisplayName string `yaml:"displayName"`                   // of a user without an issuer
	Issuer      string `yaml:"issuer" apply:"immutable,name"` // name of an external OIDC provider
	Subject     string `yaml:"subject" apply:"immutable"`     // at that provider
	Disabled    *bool  `yaml:"disabled"`                      // only false enables a disabled principal
}

type Membership struct {
	// all of its direct groups; without --prune, omitting the key changes nothing
	Groups []string `yaml:"groups" apply:"name,set"`
	// in place of groups: they stay as they are, also with --prune
	Keep bool `yaml:"keepMemberships" apply:"unstored"`
}

type FederatedCredential struct {
	Issuer  string `yaml:"issuer"`  // equals the token's iss
	Subject string `yaml:"subject"` // equals the token's sub
	// default: api://AzureADTokenExchange
	Audience string `yaml:"audience,nonempty" protects:"tokens for the default audience will be accepted"`
	CACert   string `yaml:"caCert,nonempty"` // PEM
	JWKS     string `yaml:"jwks,nonempty"`   // the issuer's keys, as JSON text
}

type Role struct {
	Description     string `yaml:"description"`
	Permission      `yaml:",inline"`
	MorePermissions []Permission `yaml:"morePermissions"` // each with its own exceptions
	// GALLERY[/IMAGE], resourceGroup:NAME, subscription:NAME or an ARM id; default: the subscription
	AssignableScopes []string `yaml:"assignableScopes,nullempty" apply:"name,set"`
}

type Permission struct {
	Actions        []string `yaml:"actions" json:"actions,omitempty" apply:"name,set"`
	NotActions     []string `yaml:"notActions,nonempty" json:"notActions,omitempty" apply:"name,set"`
	DataActions    []string `yaml:"dataActions" json:"dataActions,omitempty" apply:"name,set"`
	NotDataActions []string `yaml:"notDataActions,nonempty" json:"notDataActions,omitempty" apply:"name,set"`
}

type Gallery struct {
	GallerySettings `yaml:",inline"`
	Sharing         Sharing                 `yaml:"sharing"`
	Images          map[string]*Image       `yaml:"images"`
	Applications    map[string]*Application `yaml:"applications"`
	Feeds           map[string]*Feed        `yaml:"feeds"`
	Access          `yaml:",inline"`
}

type GallerySettings struct {
	ResourceGroup  string            `yaml:"resourceGroup" apply:"immutable,name"`   // default: the group "default"
	Location       string            `yaml:"location" apply:"immutable,keep,region"` // default: the region of the node
	Description    string            `yaml:"description"`
	MaxStale       time.Duration     `yaml:"maxStale"` // maximum age of the state that a partitioned region serves
	SoftDelete     bool              `yaml:"softDelete" protects:"deleted versions can no longer be restored"`
	SoftDeleteDays int               `yaml:"softDeleteDays"` // default: 7
	Tags           map[string]string `yaml:"tags"`
}

type Sharing struct {
	Subscriptions []string  `yaml:"subscriptions" apply:"name,set"` // names or ids
	Tenants       []string  `yaml:"tenants" apply:"name,set"`       // names or ids
	Community     Community `yaml:"community"`                      // shares it with every authenticated principal
}

type Community struct {
	PublisherURI     string `yaml:"publisherUri"`
	PublisherContact string `yaml:"publisherContact"` // e-mail address
	EULA             string `yaml:"eula"`
	Prefix           string `yaml:"publicNamePrefix"` // 5 to 16 letters and digits
}

type Feed struct {
	Images    []string `yaml:"images,nullempty" apply:"name,set"` // without the key: all, including future ones
	Anonymous bool     `yaml:"anonymous"`
	Gzip      bool     `yaml:"gzip"`
}

type Image struct {
	ImageSettings `yaml:",inline"`
	Mirror        *Mirror `yaml:"mirror"`
	Releases      `yaml:",inline"`
}

type Application struct {
	DefinitionSettings `yaml:",inline"`
	CustomActions      `yaml:",inline"`
	Releases           `yaml:",inline"`
}

// Releases holds the parts that images and applications have in common.
type Releases struct {
	Retention Retention           `yaml:"retention"`
	Channels  map[string]*Channel `yaml:"channels"`
	Access    `yaml:",inline"`
}

// DefinitionSettings are all settings of an application, and some of an image.
type DefinitionSettings struct {
	Location            string            `yaml:"location" apply:"immutable,keep,region"` // default: the gallery's
	Description         string            `yaml:"description"`
	OSType              string            `yaml:"osType" apply:"immutable" choices:"Linux,Windows"`
	EndOfLife           string            `yaml:"endOfLife"` // a date such as 2030-01-31, or an RFC 3339 time
	EULA                string            `yaml:"eula"`
	PrivacyStatementURI string            `yaml:"privacyStatementUri"`
	ReleaseNoteURI      string            `yaml:"releaseNoteUri"`
	Tags                map[string]string `yaml:"tags"`
}

type ImageSettings struct {
	DefinitionSettings   `yaml:",inline"`
	OSState              string            `yaml:"osState" apply:"immutable" choices:"Generalized,Specialized"`
	Generation           string            `yaml:"generation" apply:"immutable" choices:"V2,V1"`
	Architecture         string            `yaml:"architecture" apply:"immutable" choices:"x64,Arm64"`
	Publisher            string            `yaml:"publisher" apply:"immutable,name"` // default: the gallery's name
	Offer                string            `yaml:"offer" apply:"immutable,name"`     // default: the image's name
	SKU                  string            `yaml:"sku" apply:"immutable,name"`       // default: "default"
	Features             map[string]string `yaml:"features" apply:"name"`            // such as SecurityType: TrustedLaunch
	FeaturesStartAt      map[string]string `yaml:"featuresStartAt" apply:"name"`     // the first version that has a feature
	AllowUpdateImage     bool              `yaml:"allowUpdateImage"`                 // features may change
	Recommended          Recommended       `yaml:"recommended"`
	DisallowedDiskTypes  []string          `yaml:"disallowedDiskTypes" apply:"name,set"`
	PurchasePlan         PurchasePlan      `yaml:"purchasePlan" apply:"immutable"`
	DefaultRegions       []string          `yaml:"defaultRegions"`                             // each as REGION[=COUNT[=CLASS]]
	DefaultEncryptionSet string            `yaml:"defaultEncryptionSet,nonempty" apply:"name"` // NAME or GROUP/NAME
	RequireEncryption    bool              `yaml:"requireEncryption" protects:"the image will accept unencrypted versions"`
}

type Recommended struct {
	VCPUs  Bounds `yaml:"vCPUs"`
	Memory Bounds `yaml:"memory"` // GiB
}

type Bounds struct {
	Min *int32 `yaml:"min"`
	Max *int32 `yaml:"max"`
}

type PurchasePlan struct {
	Name      string `yaml:"name"`
	Publisher string `yaml:"publisher"`
	Product   string `yaml:"product"`
}

// CustomActions and its parts have ARM's JSON names too.
type CustomActions struct {
	Actions []CustomAction `yaml:"customActions" json:"customActions"`
}

type CustomAction struct {
	Name        string            `yaml:"name" json:"name"`
	Script      string            `yaml:"script" json:"script"`
	Description string            `yaml:"description" json:"description,omitempty"`
	Parameters  []ActionParameter `yaml:"parameters" json:"parameters,omitempty"`
}

type ActionParameter struct {
	Name         string `yaml:"name" json:"name"`
	Type         string `yaml:"type" json:"type,omitempty" choices:"String,ConfigurationDataBlob,LogOutputBlob"`
	Required     bool   `yaml:"required" json:"required,omitempty"`
	DefaultValue string `yaml:"defaultValue" json:"defaultValue,omitempty"`
	Description  string `yaml:"description" json:"description,omitempty"`
}

type Retention struct {
	Keep        int           `yaml:"keep"` // the newest versions stay as they are; older ones shrink to their home region
	MaxVersions int           `yaml:"maxVersions"`
	MaxAge      time.Duration `yaml:"maxAge"`
	KeepUsed    time.Duration `yaml:"keepUsed"` // versions downloaded within this time stay as they are
	// by channel: the versions that it has served within this time are not deleted
	KeepReleased map[string]time.Duration `yaml:"keepReleased"`
}

type Channel struct {
	Version string `yaml:"version" apply:"keep"` // in all regions; without it, the channel is not moved
	// PEM public key that must have signed each version
	RequiredKey string `yaml:"requiredKey,nonempty" protects:"the channel will accept unsigned versions"`
	// the channel that must have served each version first
	RequiredChannel string `yaml:"requiredChannel,nonempty" protects:"the channel will accept versions that no other channel has served"`

	Assignments Assignments `yaml:"assignments" apply:"separate"` // roles on this channel, by principal

	Waves     []string      `yaml:"waves,nullempty" apply:"unstored"` // a new version rolls out in these labels and percentages
	MaxFailed int           `yaml:"maxFailed" apply:"unstored"`       // hosts that may fail in a rollout
	Soak      time.Duration `yaml:"soak" apply:"unstored"`            // after each wave
	Deadline  time.Duration `yaml:"deadline" apply:"unstored"`        // a wave that takes longer fails the rollout
	OnFailure string        `yaml:"onFailure" apply:"unstored" choices:"halt,abort"`
}

type Mirror struct {
	URL       string        `yaml:"url" apply:"url"`                // a query of ?REDACTED keeps the stored one
	Checksums string        `yaml:"checksums,nonempty" apply:"url"` // URL of the checksum list
	Member    string        `yaml:"member"`                         // the disk's name, if the file is an archive
	Interval  time.Duration `yaml:"interval"`                       // default: 6h
	Location  string        `yaml:"location" apply:"keep,region"`   // the region that downloads
	// armored PGP public keys
	Keyring string `yaml:"keyring,nonempty" protects:"the mirror will no longer verify signatures"`
}
