package service

import (
	"loggia/api/azure"
	"loggia/api/manage"
)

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
