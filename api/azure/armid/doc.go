// Package armid parses and formats the resource ids of Azure Resource Manager.
//
// An id is a path of types and names: /subscriptions/{s}/resourceGroups/{g}/providers/Microsoft.Compute/galleries/{g}.
// Clients differ in letter case, in double and trailing slashes, and in what they percent-encode. Parse normalizes all
// of that before authorization, so each resource has one spelling (String) and one key (Fold).
//
// A block is a run of type and name pairs in one namespace. The first block has no /providers/ prefix and belongs to
// Microsoft.Resources. Each later block is attached to everything before it, which is its scope. An extension is a
// resource that can be attached to any scope, such as a lock or a role assignment. An id that ends in a type is either
// a collection or an action on its parent (share, beginGetAccess); only the route can tell which.
package armid
