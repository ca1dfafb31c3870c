package azure

import (
	"errors"
	"io"
	"net/http"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/gallery"
)

// shown is a resource in its ARM form.
type shown struct {
	tree      schema.Tree
	etag      uint64
	location  gallery.RegionName
	operation gallery.OperationID // the last operation, for resources with asynchronous writes
}

// kind describes one kind of tracked resource. Conditions, merging, operations and status codes are common to all.
type kind struct {
	typ     string // "Microsoft.Compute/galleries"; the prefix of its RBAC actions
	path    string // route pattern of one resource
	schema  schema.Kind
	created int // status of a PUT that creates
	// parent checks that the enclosing resources exist before a write. Optional.
	parent func(*request) error
	load   func(*request) (shown, error)
	// update calls the service's Update method with a change built by translate.
	update func(*request, resource.Write, edit) (shown, error)
	remove func(*request, resource.Write) error
	// list must leave out what request.reads rejects.
	list func(*request) (answer, error)
	// undeletes reports whether a body without properties.restore asks for a restore. Optional.
	undeletes func(*request, schema.Tree) bool
	// serveGet and serveDelete replace the standard handlers. Optional.
	serveGet, serveDelete func(*request) (answer, error)
}

// edit computes the new tree of a resource from the stored one. A new resource has etag 0.
type edit func(before shown) (schema.Tree, error)

// translate turns an edit of a tree into a change of a row. apply must set only the fields that ARM knows.
func translate[T any](e edit, show func(T) shown, apply func(*T, schema.Tree) error) resource.Change[T] {
	return func(row *T) error {
		tree, err := e(show(*row))
		if err != nil {
			return err
		}
		return apply(row, tree)
	}
}

func (r *request) newWrite(operation gallery.OperationKind, location gallery.RegionName) resource.Write {
	return resource.Write{
		Group:           r.group().Group,
		Operation:       r.started(operation, r.path, location),
		DryRun:          r.dryRun,
		MaybeCreateOnly: r.writeRefusal != nil,
		DisksFromSource: true,
	} // ARM bodies cannot hold disk ids
}

// maxBody limits a request body, in bytes.
const maxBody = 256 << 10

func (k kind) get(r *request) (answer, error) {
	if err := r.h.inGroup(r); err != nil {
		return answer{}, err
	}
	s, err := k.load(r)
	if err != nil {
		return answer{}, err
	}
	return ok(r.render(k.schema, s)).tagged(s.etag), nil
}

// write serves PUT and PATCH.
func (k kind) write(r *request) (answer, error) {
	cond, err := readCondition(r.Header)
	if err != nil {
		return answer{}, err
	}
	in, err := k.decode(r)
	if err != nil {
		return answer{}, err
	}
	if k.parent != nil && !r.dryRun {
		if err := k.parent(r); err != nil {
			return answer{}, err
		}
	}
	r.bodyLocation = locationOf(in)

	status := http.StatusOK
	w := r.newWrite(gallery.OperationUpdate, "")
	method := r.Method
	restore := takeRestore(in)
	if !restore && k.undeletes != nil && k.undeletes(r, in) {
		restore = true
		if len(members(in, "tags")) == 0 {
			delete(in, "tags") // az always sends them
		}
	}
	if restore {
		w.Restore = true
		w.MustExist = true
		method = http.MethodPatch // what the body omits comes back unchanged
	}

	after, err := k.update(r, w, func(before shown) (schema.Tree, error) {
		if err := cond.check(before.etag); err != nil {
			return nil, err
		}
		if before.etag == 0 {
			status = k.created
			return k.newTree(r, in)
		}
		status = http.StatusOK
		tree := schema.Merge(k.schema, r.version, before.tree, in, method)
		return tree, schema.CheckUpdate(k.schema, before.tree, tree)
	})
	if err != nil {
		return answer{}, err
	}

	a := answer{status: status, body: r.render(k.schema, after), warning: w.Operation.Warning}.tagged(after.etag)
	return r.accepted(a, w.Operation.ID, after.location), nil
}

func (k kind) decode(r *request) (schema.Tree, error) {
	body, err := io.ReadAll(respond.Body(r.w, r.Request, maxBody))
	if err != nil {
		var large *http.MaxBytesError
		if errors.As(err, &large) {
			return nil, fault.New(fault.RequestTooLarge, "The body is larger than %d bytes.", maxBody)
		}
		return nil, fault.New(fault.InvalidRequestContent, "The request body is incomplete.")
	}
	return schema.Decode(k.schema, r.version, body)
}

// newTree validates the body of a new resource and fills in the defaults of its api-version.
func (k kind) newTree(r *request, in schema.Tree) (schema.Tree, error) {
	if r.Method == http.MethodPatch {
		return nil, r.notFound()
	}
	if err := schema.CheckCreate(k.schema, r.version, in); err != nil {
		return nil, err
	}
	_, err := r.location(text(in, "location"))
	return in, err
}

// delete serves DELETE. A missing resource gives 204.
func (k kind) delete(r *request) (answer, error) {
	cond, err := readCondition(r.Header)
	if err != nil {
		return answer{}, err
	}
	s, err := k.load(r)
	if err != nil && !errors.Is(err, gallery.ErrNotFound) {
		return answer{}, err
	}
	if cerr := cond.check(s.etag); cerr != nil {
		return answer{}, cerr
	}
	if err != nil {
		return empty(http.StatusNoContent), nil
	}
	w := r.newWrite(gallery.OperationDelete, s.location)
	if cond.given {
		w.If.ETag = s.etag
	}
	if err := k.remove(r, w); err != nil {
		return answer{}, err
	}
	return r.accepted(empty(http.StatusAccepted), w.Operation.ID, s.location), nil
}

// location finds the region that a body names. Its error lists the available regions.
func (r *request) location(name string) (gallery.RegionName, error) {
	if name == "" {
		return "", fault.At(fault.LocationRequired, "location", "The location property is required for this definition.")
	}
	all, err := r.h.o.Services.Directory.RegionRows(r.Context())
	if err != nil {
		return "", err
	}
	normal := gallery.NormalizeRegion(name)
	list := ""
	for _, region := range all {
		if region.Name == normal {
			return normal, nil
		}
		if list != "" {
			list += ","
		}
		list += string(region.Name)
	}
	return "", fault.At(fault.LocationNotAvailable, "location",
		"The provided location '%s' is not available. List of available regions is '%s'.", name, list)
}

// routes returns the standard routes of a kind. One that lies directly in a resource group is listed by subscription too.
func (k kind) routes() []route {
	if k.serveGet == nil {
		k.serveGet = k.get
	}
	if k.serveDelete == nil {
		k.serveDelete = k.delete
	}
	collection := k.path[:strings.LastIndexByte(k.path, '/')]
	routes := []route{
		{method: http.MethodGet, path: collection, action: k.typ + "/read", filtered: true, do: k.list},
		{method: http.MethodGet, path: k.path, action: k.typ + "/read", kind: &k, do: k.serveGet},
		{method: http.MethodPut, path: k.path, action: k.typ + "/write", write: true, kind: &k, do: k.write},
		{method: http.MethodPatch, path: k.path, action: k.typ + "/write", write: true, kind: &k, do: k.write},
		{method: http.MethodDelete, path: k.path, action: k.typ + "/delete", write: true, kind: &k, do: k.serveDelete},
	}
	if provider := "/providers/" + k.typ; collection == groupPath+provider {
		routes = append(routes, route{
			method:   http.MethodGet,
			path:     subPath + provider,
			action:   k.typ + "/read",
			filtered: true,
			do:       k.list,
		})
	}
	return routes
}
