// Package fakes3 is an S3 server in memory that enforces the rules of public providers and records its requests.
package fakes3

import (
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// The only keys that a server accepts.
const (
	AccessKey = "fake-access-key"
	SecretKey = "fake-secret-key"
)

// Server has one bucket, which it serves in path style.
type Server struct {
	Endpoint, CAFile, Bucket string

	mu       sync.Mutex
	rules    []Rule
	requests []Operation
	objects  map[string]object
	uploads  map[string]map[int][]byte // the parts, by upload id and number
}

// Operation is the kind of a request, by its name in the S3 API.
type Operation string

// The operations. GetSetting is any request for the bucket's lifecycle, versioning or Object Lock.
const (
	PutObject               Operation = "PutObject"
	CopyObject              Operation = "CopyObject"
	GetObject               Operation = "GetObject"
	HeadObject              Operation = "HeadObject"
	DeleteObject            Operation = "DeleteObject"
	ListObjects             Operation = "ListObjectsV2"
	HeadBucket              Operation = "HeadBucket"
	GetSetting              Operation = "GetSetting"
	CreateMultipartUpload   Operation = "CreateMultipartUpload"
	UploadPart              Operation = "UploadPart"
	CompleteMultipartUpload Operation = "CompleteMultipartUpload"
	AbortMultipartUpload    Operation = "AbortMultipartUpload"
)

// Request is a request with a valid signature.
type Request struct {
	*http.Request
	Operation Operation // empty if the server does not know it
	Key       string
	Exists    bool // the bucket has the key
	data      []byte
}

// Refusal is an error response.
type Refusal struct {
	Status        int
	Code, Message string
}

func newServer(bucket string, rules []Rule) *Server {
	return &Server{Bucket: bucket, rules: rules, objects: map[string]object{}, uploads: map[string]map[int][]byte{}}
}

// StartOn runs a server without TLS on a listener, such as a simulated one, until the test ends.
func StartOn(t testing.TB, listener net.Listener, bucket string, rules ...Rule) *Server {
	s := newServer(bucket, rules)
	s.Endpoint = "http://" + listener.Addr().String()
	server := &http.Server{Handler: http.HandlerFunc(s.serve)}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return s
}

// Start runs a server with TLS on loopback until the test ends.
func Start(t testing.TB, bucket string, rules ...Rule) *Server {
	t.Helper()
	s := newServer(bucket, rules)
	listener := httptest.NewUnstartedServer(http.HandlerFunc(s.serve))
	listener.Config.ErrorLog = log.New(io.Discard, "", 0)
	listener.StartTLS()
	t.Cleanup(listener.Close)
	s.Endpoint, s.CAFile = listener.URL, filepath.Join(t.TempDir(), "ca.pem")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: listener.Certificate().Raw})
	if err := os.WriteFile(s.CAFile, ca, 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// SetRules replaces the rules.
func (s *Server) SetRules(rules ...Rule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rules = rules
}

// TakeRequests returns the requests since the previous call, including those that a rule refused.
func (s *Server) TakeRequests() []Operation {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.requests
	s.requests = nil
	return taken
}

// OpenUploads counts the multipart uploads that are neither completed nor aborted.
func (s *Server) OpenUploads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.uploads)
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client is gone
	}
	bucket, key, _ := strings.Cut(r.URL.Path[1:], "/")
	var respond response
	switch {
	case !validSignature(r):
		respond = refuse(http.StatusForbidden, "SignatureDoesNotMatch")
	case bucket != s.Bucket:
		respond = refuse(http.StatusNotFound, "NoSuchBucket")
	default:
		respond = s.apply(Request{Request: r, Operation: operation(r, key), Key: key, data: data})
	}
	respond(w)
}

func (s *Server) apply(r Request) response {
	intact := validChecksums(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, r.Operation)
	_, r.Exists = s.objects[r.Key]
	for _, rule := range s.rules {
		if refusal := rule(r); refusal != nil {
			return refusal.write
		}
	}
	if !intact {
		return refuse(http.StatusBadRequest, "BadDigest")
	}
	return s.execute(r)
}

func operation(r *http.Request, key string) Operation {
	query := r.URL.Query()
	switch {
	case key == "" && r.Method == http.MethodHead:
		return HeadBucket
	case key == "" && query.Has("list-type"):
		return ListObjects
	case key == "" && slices.ContainsFunc([]string{"lifecycle", "versioning", "object-lock"}, query.Has):
		return GetSetting
	case key == "":
		return ""
	case query.Has("uploads"):
		return CreateMultipartUpload
	case query.Has("uploadId"):
		return map[string]Operation{http.MethodPut: UploadPart, http.MethodPost: CompleteMultipartUpload,
			http.MethodDelete: AbortMultipartUpload}[r.Method]
	case r.Header.Get(copySourceHeader) != "":
		return CopyObject
	}
	return map[string]Operation{http.MethodPut: PutObject, http.MethodGet: GetObject, http.MethodHead: HeadObject,
		http.MethodDelete: DeleteObject}[r.Method]
}
