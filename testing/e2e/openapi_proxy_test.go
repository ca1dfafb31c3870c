//go:build full

package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// specProxy forwards requests to a node and checks both directions against the OpenAPI document.
type specProxy struct {
	*httptest.Server
	doc     *openapi3.T
	pending sync.Map // ids of the operations that have not succeeded yet
}

func newSpecProxy(t *testing.T, c *cluster) *specProxy {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromFile("../../docs/reference/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, schema := range doc.Components.Schemas {
		schema.Value.WithoutAdditionalProperties() // clients must tolerate undocumented fields; this test must not
	}
	node, err := url.Parse(c.address("a"))
	if err != nil {
		t.Fatal(err)
	}
	p, mux, transport := &specProxy{doc: doc}, http.NewServeMux(), c.web(t).Transport
	for path, item := range doc.Paths.Map() {
		for method, operation := range item.Operations() {
			p.pending.Store(operation.OperationID, true)
			mux.HandleFunc(method+" "+path, func(w http.ResponseWriter, r *http.Request) {
				sent := peekBody(&r.Body)
				forward := httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(node) }}
				forward.ModifyResponse = func(response *http.Response) error {
					err := p.checkResponse(operation, response)
					if response.StatusCode/100 == 2 {
						p.pending.Delete(operation.OperationID)
						err = cmp.Or(err, checkSpecRequest(operation, r.URL.Query(), sent))
					}
					if err != nil && r.Context().Err() == nil {
						t.Errorf("%s (%s): %.600v", operation.OperationID, response.Status, err)
					}
					return nil
				}
				forward.ServeHTTP(w, r)
			})
		}
	}
	p.Server = httptest.NewTLSServer(mux)
	t.Cleanup(p.Close)
	return p
}

func peekBody(body *io.ReadCloser) []byte {
	content, _ := io.ReadAll(*body) // a truncated body fails validation
	(*body).Close()
	*body = io.NopCloser(bytes.NewReader(content))
	return content
}

func checkSpecRequest(operation *openapi3.Operation, query url.Values, body []byte) error {
	for name := range query {
		if operation.Parameters.GetByInAndName("query", name) == nil {
			return fmt.Errorf("undocumented parameter %s", name)
		}
	}
	if documented := operation.RequestBody != nil; documented != (len(body) > 0) {
		return fmt.Errorf("request body of %d bytes; documented: %v", len(body), documented)
	}
	if len(body) > 0 {
		if media := operation.RequestBody.Value.Content["application/json"]; media != nil {
			return matchesSchema(media.Schema, body)
		}
	}
	return nil
}

func (p *specProxy) checkResponse(operation *openapi3.Operation, response *http.Response) error {
	content := cmp.Or(operation.Responses.Status(response.StatusCode), operation.Responses.Default()).Value.Content
	mediaType, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	switch media := content[mediaType]; {
	case len(content) == 0 && response.ContentLength == 0:
	case media == nil:
		return fmt.Errorf("undocumented status or content type %q", mediaType)
	case mediaType == "application/json":
		return matchesSchema(media.Schema, peekBody(&response.Body))
	case mediaType == "application/x-ndjson":
		for line := range bytes.Lines(peekBody(&response.Body)) {
			if err := matchesSchema(p.itemSchema(media), line); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *specProxy) itemSchema(media *openapi3.MediaType) *openapi3.SchemaRef {
	return p.doc.Components.Schemas[strings.TrimPrefix(fmt.Sprint(media.Extensions["x-item-schema"]), "#/components/schemas/")]
}

func matchesSchema(schema *openapi3.SchemaRef, body []byte) error {
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		return err
	}
	return schema.Value.VisitJSON(value)
}
