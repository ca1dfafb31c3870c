package armid

import (
	"strings"

	"loggia/gallery"
)

// ID is the id of a resource, a collection or an action. The zero ID is the root. IDs are immutable.
//
// parts[i] is a type (or "providers") for even i, and a name (or a namespace) for odd i.
type ID struct {
	parts []string // in canonical spelling
	block int      // index of the last block's "providers", plus one; 0 in the first block
}

// newID returns the ID of parts, and retains that slice.
func newID(parts []string) ID {
	id := ID{parts: parts}
	for i := 0; i < len(parts); i += 2 {
		if beginsBlock(parts[i:]) {
			id.block = i + 1
		}
	}
	return id
}

// beginsBlock reports whether rest starts with /providers/{namespace} and a type. Without a type, that path names the
// provider itself, which is a resource of the enclosing block with the actions register and unregister.
func beginsBlock(rest []string) bool {
	if len(rest) < 3 || rest[0] != segProviders {
		return false
	}
	return len(rest) > 3 || rest[2] != segRegister && rest[2] != segUnregister
}

// head is the index of the last block's first type.
func (id ID) head() int {
	if id.block == 0 {
		return 0
	}
	return id.block + 1
}

// String returns the id with types in canonical case and names as they were written. The root is "/".
func (id ID) String() string { return "/" + strings.Join(id.parts, "/") }

// Fold returns the id in lower case, for keys and comparisons.
func (id ID) Fold() string { return fold(id.String()) }

// Equal reports whether two ids name the same thing.
func (id ID) Equal(other ID) bool { return id.Fold() == other.Fold() }

// IsRoot reports whether id is the root, above all subscriptions.
func (id ID) IsRoot() bool { return len(id.parts) == 0 }

// Collection reports whether id ends in a type: it is a list of resources, or an action on Parent.
func (id ID) Collection() bool { return len(id.parts)%2 == 1 }

// Name returns the name of the resource, or "" for the root and for a collection.
func (id ID) Name() string {
	if id.IsRoot() || id.Collection() {
		return ""
	}
	return id.parts[len(id.parts)-1]
}

// Names returns the names in the last block. For a version, these are the gallery, the definition and the version.
func (id ID) Names() []string {
	var names []string
	for i := id.head() + 1; i < len(id.parts); i += 2 {
		names = append(names, id.parts[i])
	}
	return names
}

// Last returns the last type without its namespace and parents, such as "versions" or the action "share".
func (id ID) Last() string {
	if id.IsRoot() {
		return ""
	}
	return id.parts[(len(id.parts)-1)&^1]
}

// Namespace returns the namespace of the last block, such as "Microsoft.Compute". An id without /providers/ is in
// Microsoft.Resources. The root and the ids below /SharedGalleries and /CommunityGalleries give "".
func (id ID) Namespace() string {
	switch {
	case id.block > 0:
		return id.parts[id.block]
	case id.IsRoot(), outsideResources(id.parts[0]):
		return ""
	}
	return nsResources
}

// Type returns the namespace and all types of the last block: "Microsoft.Compute/galleries/images/versions",
// "Microsoft.Resources/subscriptions/resourceGroups". A collection has the type of its members.
func (id ID) Type() string {
	var b strings.Builder
	b.WriteString(id.Namespace())
	for i := id.head(); i < len(id.parts); i += 2 {
		if b.Len() > 0 {
			b.WriteByte('/')
		}
		b.WriteString(id.parts[i])
	}
	return b.String()
}

// Subscription returns the id's subscription, or "". It is not checked to exist or to be a UUID.
func (id ID) Subscription() gallery.SubscriptionID {
	if len(id.parts) < 2 || id.parts[0] != segSubscriptions {
		return ""
	}
	return gallery.SubscriptionID(id.parts[1])
}

// Group returns the name of the id's resource group, or "".
func (id ID) Group() string {
	if len(id.parts) < 4 || id.parts[0] != segSubscriptions || id.parts[2] != segGroups {
		return ""
	}
	return id.parts[3]
}

// Location returns the region that the last block begins with (/providers/Microsoft.Compute/locations/westus/...), or "".
func (id ID) Location() gallery.RegionName {
	i := id.head()
	if i+1 >= len(id.parts) || id.parts[i] != segLocations {
		return ""
	}
	return gallery.RegionName(id.parts[i+1])
}

// Parent returns the enclosing resource: the definition of a version, the resource group of a gallery, the subscription
// of a resource group, the scope of an extension, or the owner of a collection or action. The root is its own parent.
func (id ID) Parent() ID {
	if id.IsRoot() {
		return id
	}
	end := (len(id.parts) - 1) &^ 1
	if id.block > 0 && end == id.head() {
		end = id.block - 1
	}
	return newID(id.parts[:end:end])
}

// Resource returns the resource at which a request for the id is authorized. That is the parent for a collection or an
// action, and otherwise the id itself.
func (id ID) Resource() ID {
	if id.Collection() {
		return id.Parent()
	}
	return id
}

// Scope returns the part before the last /providers/, such as the scope of an extension or the resource group of a
// gallery. An id without /providers/ is its own scope.
func (id ID) Scope() ID {
	if id.block == 0 {
		return id
	}
	return newID(id.parts[: id.block-1 : id.block-1])
}

// Extension reports whether the last block can be attached to any scope, or is attached to a resource of another block.
func (id ID) Extension() bool {
	if id.block == 0 {
		return false
	}
	return extends(id.parts[id.block], id.parts[id.head()]) || id.Scope().block > 0
}

// Shape returns the folded id with each name replaced by {}, as a key for routing:
// /subscriptions/{}/resourcegroups/{}/providers/microsoft.compute/galleries/{}. An extension's shape begins with
// {scope}: {scope}/providers/microsoft.authorization/locks/{}.
func (id ID) Shape() string {
	if id.IsRoot() {
		return "/"
	}
	var b strings.Builder
	from := 0
	if id.Extension() {
		b.WriteString("{scope}")
		from = id.block - 1
	}
	for i := from; i < len(id.parts); i++ {
		b.WriteByte('/')
		if i%2 == 0 || beginsBlock(id.parts[i-1:]) {
			b.WriteString(fold(id.parts[i]))
		} else {
			b.WriteString("{}")
		}
	}
	return b.String()
}

// Child returns the id of a child resource in the same block. kind and name must already be canonical, as they are in
// tables and rows. An empty name gives the collection.
func (id ID) Child(kind, name string) ID {
	parts := append(id.parts[:len(id.parts):len(id.parts)], kind)
	if name != "" {
		parts = append(parts, name)
	}
	return newID(parts)
}

// Provider is like Child, but starts a new block in a namespace.
func (id ID) Provider(namespace, kind, name string) ID {
	return ID{parts: append(id.parts[:len(id.parts):len(id.parts)], segProviders, namespace)}.Child(kind, name)
}
