package azure

import (
	"fmt"
	"net/http"
	"strings"

	"loggia/api/azure/armid"
	"loggia/api/azure/schema"
)

// route is an entry of the route table. Each route needs an action, or newRouter panics (S1). The exception is an open
// route, which any principal may call and which returns only what that principal may see.
type route struct {
	method  string
	path    string                // "/subscriptions/{sub}/..."; a first segment "{scope}" stands for any resource
	action  string                // checked at the scope of the path before do is called
	open    bool                  // needs no action, because the response holds only what the caller may see
	write   bool                  // is forwarded to the leader
	large   bool                  // its bodies count toward the memory for templates; see admitLarge
	preview bool                  // it changes nothing, so the activity log has it only if it is denied
	scope   func(*request) string // where the action is checked; nil: the path's own resource
	do      func(*request) (answer, error)
	kind    *kind // set on the routes of a tracked resource

	filtered bool // a list that also serves callers who may read only a part of it; do must apply request.reads
	// defaultVersion serves a request that has no api-version. Without it, such a request is refused.
	defaultVersion schema.Version
}

// node is a node of the tree of paths. Fixed segments are matched in lower case, and take precedence over names.
type node struct {
	fixed  map[string]*node
	named  *node
	name   string // the variable that the named child binds
	text   string // the canonical spelling of this segment, "" for a name
	routes map[string]*route
}

// router finds routes. It is built once and then only read.
type router struct {
	absolute *node
	// extensions holds the routes that can follow any scope. They begin with "providers".
	extensions *node
}

const scopeSegment = "/{scope}"

// newRouter panics on an invalid route, which is a programming error.
func newRouter(table []route) *router {
	r := &router{absolute: &node{}, extensions: &node{}}
	for i := range table {
		at := &table[i]
		if (at.action == "") == !at.open || at.do == nil {
			panic(fmt.Sprintf("route %s %s needs a handler, and an action unless it is open", at.method, at.path))
		}
		root := r.absolute
		path := at.path
		if rest, ok := strings.CutPrefix(path, scopeSegment); ok {
			root = r.extensions
			path = rest
		}
		root.add(at, path)
	}
	return r
}

func (n *node) add(at *route, path string) {
	for s := range strings.SplitSeq(strings.Trim(path, "/"), "/") {
		n = n.child(s)
	}
	if n.routes == nil {
		n.routes = map[string]*route{}
	}
	if n.routes[at.method] != nil {
		panic("two routes " + at.method + " " + at.path)
	}
	n.routes[at.method] = at
}

func (n *node) child(segment string) *node {
	if name, ok := strings.CutPrefix(segment, "{"); ok {
		name = strings.TrimSuffix(name, "}")
		if n.named == nil {
			n.named = &node{}
			n.name = name
		}
		if n.name != name {
			panic("two names for one segment: " + n.name + " and " + name)
		}
		return n.named
	}
	if n.fixed == nil {
		n.fixed = map[string]*node{}
	}
	low := strings.ToLower(segment)
	if n.fixed[low] == nil {
		n.fixed[low] = &node{text: segment}
	}
	return n.fixed[low]
}

// match is the result of looking up a path.
type match struct {
	routes map[string]*route // by method; nil if no route matches
	vars   map[string]string
	path   string // fixed segments as in the table, and names as in the request
	scope  string // for an extension, the canonical id of its scope; otherwise ""
}

// find looks up a canonical path. Like ARM, it tries each prefix as the scope of an extension, the longest first.
func (r *router) find(id armid.ID) match {
	segments := segmentsOf(id)
	for i := len(segments) - 2; i >= 0; i-- {
		if !strings.EqualFold(segments[i], "providers") {
			continue
		}
		if m := r.extensions.walk(segments[i:]); m.routes != nil {
			m.scope = "/" + strings.Join(segments[:i], "/")
			m.path = strings.TrimSuffix(m.scope, "/") + m.path
			return m
		}
		break
	}
	return r.absolute.walk(segments)
}

// segmentsOf returns the segments of an id in canonical spelling.
func segmentsOf(id armid.ID) []string {
	if id.IsRoot() {
		return nil
	}
	return strings.Split(strings.TrimPrefix(id.String(), "/"), "/")
}

// resource finds the route of a resource that a body or a scope names.
func (r *router) resource(id armid.ID) match { return r.absolute.walk(segmentsOf(id)) }

// walk matches segments against the tree. It prefers fixed segments, and backtracks to a name if they lead to no route.
// The tree is shallow, so this is cheap for any path.
func (n *node) walk(segments []string) match {
	vars := map[string]string{}
	routes, path := n.descend(segments, vars)
	if routes == nil {
		return match{}
	}
	return match{routes: routes, vars: vars, path: path}
}

func (n *node) descend(segments []string, vars map[string]string) (map[string]*route, string) {
	if len(segments) == 0 {
		return n.routes, ""
	}
	if next := n.fixed[strings.ToLower(segments[0])]; next != nil {
		if routes, path := next.descend(segments[1:], vars); routes != nil {
			return routes, "/" + next.text + path
		}
	}
	if n.named == nil {
		return nil, ""
	}
	routes, path := n.named.descend(segments[1:], vars)
	if routes != nil {
		vars[n.name] = segments[0]
	}
	return routes, "/" + segments[0] + path
}

// kind returns the kind of the tracked resource at the path, or nil.
func (m match) kind() *kind {
	if put := m.routes[http.MethodPut]; put != nil {
		return put.kind
	}
	return nil
}

// methods lists the methods of a path, for a 405 response.
func (m match) methods() string {
	var out []string
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPatch, http.MethodPost, http.MethodDelete} {
		if m.routes[method] != nil {
			out = append(out, method)
		}
	}
	return strings.Join(out, ", ")
}
