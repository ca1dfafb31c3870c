package azure

import (
	"net/http"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/gallery"
)

// tagged returns the kind of the resource that the tags belong to, and a request for that resource.
func (h *handler) tagged(r *request) (kind, *request, error) {
	other := *r
	other.id = r.id.Scope()
	other.match = h.router.resource(other.id)
	if other.routes == nil {
		return kind{}, nil, r.notFound()
	}
	if k := other.kind(); k != nil {
		return *k, &other, nil
	}
	return kind{}, nil, fault.New(fault.InvalidParameter, "The scope '%s' does not support tags.", r.scope)
}

func showTags(scope string, m map[string]string) map[string]any {
	if m == nil {
		m = map[string]string{}
	}
	return map[string]any{"id": scope + "/providers/Microsoft.Resources/tags/default", "name": "default",
		"type": "Microsoft.Resources/tags", "properties": map[string]any{"tags": m}}
}

func (h *handler) getTags(r *request) (answer, error) {
	k, of, err := h.tagged(r)
	if err != nil {
		return answer{}, err
	}
	s, err := k.load(of)
	if err != nil {
		return answer{}, of.explain(err)
	}
	return ok(showTags(r.scope, tags(s.tree))).tagged(s.etag), nil
}

// changeTags serves PUT, PATCH and DELETE for the tags of a resource.
func (h *handler) changeTags(r *request) (answer, error) {
	var in struct {
		Operation  string `json:"operation"`
		Properties struct {
			Tags map[string]string `json:"tags"`
		} `json:"properties"`
	}
	switch r.Method {
	case http.MethodPut:
		in.Operation = "Replace"
	case http.MethodDelete:
		in.Operation = "Clear"
	}
	if r.Method != http.MethodDelete {
		if err := decodeBody(r, &in); err != nil {
			return answer{}, err
		}
	}
	if r.Method == http.MethodPut {
		in.Operation = "Replace"
	}

	k, of, err := h.tagged(r)
	if err != nil {
		return answer{}, err
	}
	cond, err := readCondition(r.Header)
	if err != nil {
		return answer{}, err
	}

	w := of.newWrite(gallery.OperationUpdate, "")
	w.MustExist = true
	after, err := k.update(of, w, func(before shown) (schema.Tree, error) {
		if err := cond.check(before.etag); err != nil {
			return nil, err
		}
		return before.tree, editTags(before.tree, in.Operation, in.Properties.Tags)
	})
	if err != nil {
		return answer{}, of.explain(err)
	}

	if r.Method == http.MethodDelete {
		return empty(http.StatusOK), nil
	}
	return ok(showTags(r.scope, tags(after.tree))).tagged(after.etag), nil
}

// editTags applies an operation of the tags API to a resource.
func editTags(tree schema.Tree, operation string, given map[string]string) error {
	now := tags(tree)
	if now == nil {
		now = map[string]string{}
	}
	switch strings.ToLower(operation) {
	case "replace":
		now = given
	case "clear":
		now = nil
	case "merge":
		for name, v := range given {
			now[name] = v
		}
	case "delete":
		for name := range given {
			delete(now, name)
		}
	default:
		return fault.At(fault.InvalidParameter, "operation", "The operation must be Merge, Replace or Delete.")
	}
	setTags(tree, now)
	return nil
}
