package resource

import "loggia/gallery"

// Principal is a principal with the name of its external issuer, if it has one.
type Principal struct {
	gallery.Principal
	IssuerName string
}

// Assignment is a role assignment with the names of what it refers to. A name that is unknown or hidden is empty.
type Assignment struct {
	gallery.RoleAssignment
	PrincipalName, RoleName string
}

// RegionAccess is a request for a restricted region with the name of its subscription.
type RegionAccess struct {
	gallery.RegionAccess
	SubscriptionName string
}
