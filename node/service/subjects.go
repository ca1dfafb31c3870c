package service

import (
	"time"

	"loggia/api/azure"
	"loggia/api/manage"
	"loggia/internal/admission"
)

// Services lists the subjects. It has no use cases of its own: give each consumer only the subjects that it needs.
type Services struct {
	Reads       *Reads
	Galleries   *Galleries
	Sharing     *Sharing
	Snapshots   *Snapshots
	Sources     *Sources
	Encryption  *Encryption
	Downloads   *Downloads
	Mirrors     *Mirrors
	Feeds       *Feeds
	Hosts       *Hosts
	Resources   *Resources
	Deployments *Deployments
	Directory   *Directory
	Identity    *Identity
	Roles       *Roles
	Cluster     *Cluster
	Usage       *Usage
	Activity    *Activity
}

// New returns the services of one node. All are safe for concurrent use.
func New(o Options) Services {
	c := &core{o: o}
	var s Services
	s.Reads = &Reads{core: c}
	s.Directory = &Directory{core: c}
	s.Encryption = &Encryption{core: c, directory: s.Directory}
	s.Sharing = &Sharing{core: c}
	s.Sources = &Sources{core: c, sharing: s.Sharing}
	s.Galleries = &Galleries{core: c, directory: s.Directory, encryption: s.Encryption, sharing: s.Sharing, sources: s.Sources}
	s.Snapshots = &Snapshots{core: c, directory: s.Directory, sources: s.Sources}
	s.Downloads = &Downloads{core: c, Reads: s.Reads, galleries: s.Galleries}
	s.Mirrors = &Mirrors{
		core:      c,
		galleries: s.Galleries,
		previews:  admission.New(admission.Options{Capacity: 4, Headroom: true, MaxWait: 20 * time.Second}),
	}
	s.Feeds = &Feeds{core: c}
	s.Hosts = &Hosts{core: c, sharing: s.Sharing}
	s.Resources = &Resources{core: c}
	s.Deployments = &Deployments{core: c}
	s.Identity = &Identity{core: c}
	s.Roles = &Roles{core: c}
	s.Cluster = &Cluster{core: c}
	s.Usage = &Usage{core: c}
	s.Activity = &Activity{core: c}
	return s
}

// Reads makes the local state current enough for a read.
type Reads struct{ *core }

// Galleries manages galleries, definitions and versions, with retention and soft delete.
type Galleries struct {
	*core
	directory  *Directory
	encryption *Encryption
	sharing    *Sharing
	sources    *Sources
}

// Sharing shares galleries, serves them to consumers and handles reports about them.
type Sharing struct{ *core }

// Snapshots manages snapshots, managed disks and their SAS URLs.
type Snapshots struct {
	*core
	directory *Directory
	sources   *Sources
}

// Sources resolves and authorizes what a new version or snapshot is built from.
type Sources struct {
	*core
	sharing *Sharing
}

// Encryption manages disk encryption sets and assigns them to versions.
type Encryption struct {
	*core
	directory *Directory
}

// Downloads manages download URLs.
type Downloads struct {
	*core
	*Reads
	galleries *Galleries
}

// Resources manages resource groups, locks and ARM operations.
type Resources struct{ *core }

// Deployments stores template deployments.
type Deployments struct{ *core }

// Directory manages tenants and subscriptions.
type Directory struct{ *core }

// Identity manages principals, their credentials, and external issuers.
type Identity struct{ *core }

// Roles manages role definitions and role assignments.
type Roles struct{ *core }

// Cluster manages regions, nodes, stores, bandwidth limits and garbage collection.
type Cluster struct{ *core }

// Usage reports usage and cost, and manages quotas and prices.
type Usage struct{ *core }

// Activity reads the activity log and manages its export.
type Activity struct{ *core }

// ForV1 returns the subjects that the /v1 API uses.
func (s Services) ForV1() manage.Services {
	return manage.Services{
		Reads:     s.Reads,
		Galleries: s.Galleries,
		Identity:  s.Identity,
		Mirrors:   s.Mirrors,
		Feeds:     s.Feeds,
		Hosts:     s.Hosts,
		Cluster:   s.Cluster,
		Sharing:   s.Sharing,
		Snapshots: s.Snapshots,
		Directory: s.Directory,
		Roles:     s.Roles,
		Usage:     s.Usage,
		Activity:  s.Activity,
	}
}

// ForARM returns the subjects that the ARM API uses.
func (s Services) ForARM() azure.Services {
	return azure.Services{
		Reads:       s.Reads,
		Galleries:   s.Galleries,
		Resources:   s.Resources,
		Activity:    s.Activity,
		Sharing:     s.Sharing,
		Snapshots:   s.Snapshots,
		Sources:     s.Sources,
		Encryption:  s.Encryption,
		Deployments: s.Deployments,
		Directory:   s.Directory,
		Roles:       s.Roles,
		Usage:       s.Usage,
	}
}
