// Package authz checks that the caller of a /v1 route has the permission that the route requires.
package authz
