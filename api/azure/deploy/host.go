package deploy

import (
	"errors"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
)

// genericAPIVersion is used for the requests that the template gives no api-version for.
const genericAPIVersion = "2025-04-01"

// notReady reports that an expression refers to a resource that is not deployed yet: an implicit dependency.
type notReady struct{ task *task }

func (n *notReady) Error() string { return n.task.ID + " is not deployed yet" }

// ResourceGroup implements template.Host.
func (g *graph) ResourceGroup() (Object, error) {
	if planned, ok := g.created[strings.ToLower(g.target.GroupID())]; ok {
		return planned, nil
	}
	return g.read(g.target.GroupID(), genericAPIVersion)
}

// Subscription implements template.Host.
func (g *graph) Subscription() (Object, error) {
	return g.read("/subscriptions/"+g.target.Subscription, genericAPIVersion)
}

// Reference implements template.Host.
func (g *graph) Reference(r *template.Resource) (Object, error) {
	id := strings.ToLower(r.ID)
	t := g.byID[id]
	if t != nil && t.state != succeeded {
		return nil, &notReady{t}
	}
	state, known := g.created[id]
	if t != nil && (g.preview || t.IsDeployment()) {
		state = t.result
		known = true
	}
	if known {
		g.predicted = g.preview
		return state, nil
	}
	state, err := g.read(r.ID, r.APIVersion)
	if r.NullIfNotFound && isNotFound(err) {
		return nil, nil
	}
	return state, err
}

// Current implements template.Host. A resource that the caller may not read is an error, and does not count as missing.
func (g *graph) Current(r *template.Resource) (Object, error) {
	if planned := g.created[strings.ToLower(r.ID)]; planned != nil {
		g.predicted = true
		return planned, nil
	}
	state, err := g.arm.Get(g.ctx, r.ID, r.APIVersion)
	if isNotFound(err) {
		return nil, nil
	}
	return state, err
}

// Role implements template.Host.
func (g *graph) Role(name string) (Object, error) {
	scope := g.target.Scope()
	if _, planned := g.created[strings.ToLower(scope)]; planned {
		scope = "/subscriptions/" + g.target.Subscription
	}
	list, err := g.read(scope+"/providers/Microsoft.Authorization/roleDefinitions", genericAPIVersion)
	roles, _ := list["value"].([]any)
	for _, role := range roles {
		if role, ok := role.(Object); ok && strings.EqualFold(template.GetText(role, "properties", "roleName"), name) {
			return role, nil
		}
	}
	return nil, err
}

// maxReads limits the resources that the expressions of one template read.
const maxReads = 1000

func (g *graph) read(id, apiVersion string) (_ Object, err error) {
	key := id + "?" + apiVersion
	if g.cache[key] == nil {
		if len(g.cache) >= maxReads {
			return nil, fault.New(fault.InvalidParameter, "A template can refer to at most %d resources.", maxReads)
		}
		g.cache[key], err = g.arm.Get(g.ctx, id, apiVersion)
	}
	return g.cache[key], err
}

// undecided reports whether an expression may have failed only because a preview cannot know a value.
func (g *graph) undecided(err error) bool {
	return g.predicted && errors.Is(err, &fault.Fault{Code: fault.InvalidTemplate})
}
