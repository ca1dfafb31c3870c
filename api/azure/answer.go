package azure

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/failure/failuretext"
	"loggia/internal/printable"
)

// answer is the response of a route. A nil body means no content.
type answer struct {
	status    int
	body      any
	etag      uint64
	header    http.Header
	operation gallery.OperationID // the operation that a write has started, if any
	warning   string              // the warning of that operation
}

func ok(body any) answer { return answer{status: http.StatusOK, body: body} }

func empty(status int) answer { return answer{status: status} }

// tagged adds the resource's etag.
func (a answer) tagged(etag uint64) answer {
	a.etag = etag
	return a
}

func (a answer) with(name, value string) answer {
	if a.header == nil {
		a.header = http.Header{}
	}
	a.header.Set(name, value)
	return a
}

func (a answer) write(w http.ResponseWriter) {
	for name, v := range a.header {
		w.Header()[name] = v
	}
	if a.etag != 0 {
		w.Header().Set("ETag", quoteETag(a.etag))
	}
	if a.body == nil {
		// With a length of 0 and no content type, no client tries to parse the body.
		w.Header().Set("Content-Length", "0")
		if a.status == http.StatusNoContent {
			w.Header().Del("Content-Length")
		}
		w.WriteHeader(a.status)
		return
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(a.status)
	if encoded, ok := a.body.(jsonText); ok { // the encoder would copy it
		_, _ = w.Write(encoded)
		return
	}
	_ = json.NewEncoder(w).Encode(a.body) // fails only if the client is gone
}

func quoteETag(n uint64) string { return `"` + strconv.FormatUint(n, 10) + `"` }

func (h *handler) refuse(w http.ResponseWriter, r *http.Request, err error) {
	Refuse(h.o.Log, w, r, err)
}

// Refuse writes an error in ARM's format. It hides and logs the same details as respond.Error.
func Refuse(log *slog.Logger, w http.ResponseWriter, r *http.Request, err error) {
	f := toFault(err).Shortened()
	if f.Code != fault.InternalServerError {
		f.Message = respond.MessageFor(r, f.Message, err)
	}
	respond.LogFailure(log, r, f.Code.Status(), err)
	switch f.Code {
	case fault.ServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	case fault.TooManyRequests:
		w.Header().Set("Retry-After", "5")
	}
	w.Header().Set("x-ms-error-code", string(f.Code))
	answer{status: f.Code.Status(), body: map[string]any{"error": f}}.write(w)
}

// codes maps error kinds to Azure's error codes.
var codes = map[gallery.Kind]fault.Code{
	gallery.ErrNotFound:        fault.ResourceNotFound,
	gallery.ErrInvalid:         fault.InvalidParameter,
	gallery.ErrConflict:        fault.Conflict,
	gallery.ErrImmutable:       fault.PropertyChangeNotAllowed,
	gallery.ErrPrecondition:    fault.PreconditionFailed,
	gallery.ErrNotAllowed:      fault.OperationNotAllowed,
	gallery.ErrUnauthenticated: fault.InvalidToken,
	gallery.ErrExpired:         fault.ExpiredToken,
	gallery.ErrForbidden:       fault.AuthorizationFailed,
	gallery.ErrNoLeader:        fault.ServiceUnavailable,
	gallery.ErrUnavailable:     fault.ServiceUnavailable,
	gallery.ErrUnknownOutcome:  fault.ServiceUnavailable,
	gallery.ErrLimit:           fault.TooManyRequests,
	gallery.ErrInUse:           fault.CannotDelete,
	gallery.ErrLocked:          fault.ScopeLocked,
	gallery.ErrNoGroup:         fault.ResourceGroupNotFound,
	gallery.ErrDeleting:        fault.GroupBeingDeleted,

	gallery.ErrAssignmentExists: fault.AssignmentExists,
	gallery.ErrBlockedBeforeEOL: fault.BlockedBeforeEndOfLife,
}

// toFault converts any error to ARM's format.
func toFault(err error) *fault.Fault {
	var f *fault.Fault
	if errors.As(err, &f) {
		return f
	}
	var large *http.MaxBytesError
	if errors.As(err, &large) { // from a node that would have forwarded the request
		return fault.New(fault.RequestTooLarge, "The body is larger than %d bytes.", large.Limit)
	}
	if gallery.TooLarge(err) {
		return fault.New(fault.RequestTooLarge, "%s", publicMessage(err))
	}
	kind := gallery.KindOf(err)
	code, known := codes[kind]
	if !known {
		code, known = codes[kind.Parent()]
	}
	if !known {
		return fault.New(fault.InternalServerError, "Internal error. See the server log for details.")
	}
	return &fault.Fault{Code: code, Message: publicMessage(err), Target: fieldOf(err)}
}

// publicMessage returns an error's message without its details and the name of the failed operation.
func publicMessage(err error) string {
	var g *gallery.Error
	if !errors.As(err, &g) {
		return failure.Cause(err)
	}
	text := failuretext.Cause(g.Message)
	if text == "" {
		text = string(g.Kind)
	}
	if g.Resource != "" {
		text = g.Resource + ": " + text
	}
	return text
}

func fieldOf(err error) string {
	var g *gallery.Error
	if errors.As(err, &g) {
		return g.Field
	}
	return ""
}

// sourceURLs are the paths of the JSON members that may hold a signed URL. If a path leads through a list, it applies
// to every element.
var sourceURLs = []string{
	"properties.creationData.sourceUri",
	"properties.storageProfile.osDisk.blobUri",
	"properties.publishingProfile.source.mediaLink",
	"properties.publishingProfile.source.defaultConfigurationLink",
	"properties.storageProfile.osDiskImage.source.uri",
	"properties.storageProfile.dataDiskImages.source.uri",
}

// render returns a resource as the caller may see it. The query of a source URL and a feed's secret in its path are
// credentials, so they are shown only to callers who may write the resource. Terraform compares them with its configuration.
func (r *request) render(k schema.Kind, s shown) schema.Tree {
	out := schema.Render(k, r.version, s.tree)
	for _, path := range sourceURLs {
		rewriteText(out, path, func(link string) string {
			bare, _, _ := strings.Cut(link, "?")
			bare = printable.WithoutFeedSecrets(bare)
			if bare != link && r.h.o.Access.Check(r.Context(), text(s.tree, "type")+"/write", text(s.tree, "id")) == nil {
				return link
			}
			return bare
		})
	}
	return out
}

// rewriteText replaces the strings at a dotted path.
func rewriteText(t schema.Tree, path string, rewrite func(string) string) {
	name, rest, _ := strings.Cut(path, ".")
	switch value := t[name].(type) {
	case string:
		t[name] = rewrite(value)
	case map[string]any:
		rewriteText(value, rest, rewrite)
	case []any:
		for _, element := range objects(t, name) {
			rewriteText(element, rest, rewrite)
		}
	}
}
