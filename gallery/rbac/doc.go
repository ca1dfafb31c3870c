// Package rbac evaluates role-based access control and explains its decisions.
//
// It follows Azure's semantics. An assignment gives a principal a role's permissions at a scope and everything below
// it. A permission is its actions minus its notActions. Assignments are additive: the notActions of one never restrict
// another. The package is pure, so the caller collects the assignments of a principal and its groups, along with each
// role's permissions.
//
// Scopes, resources and actions are compared ignoring ASCII case. Scopes and resources are canonical ARM ids (see
// api/azure/armid). No scope covers a malformed id.
package rbac
