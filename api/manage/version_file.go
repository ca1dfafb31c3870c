package manage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/checksum"
)

// FileIngester decodes and stores the image files that clients send.
type FileIngester interface {
	// MaxFileSize is in bytes; 0 means no limit.
	MaxFileSize() int64
	// Ingest returns one completed upload for each disk in body, the OS disk first. size is -1 if it is unknown.
	Ingest(ctx context.Context, template v1.UploadRequest, o gallery.ImportOptions, body io.Reader, size int64) ([]v1.Upload, error)
	Discard(context.Context, []v1.Upload)
}

// PublishFile serves PUT .../{v}/file. This node stores the disks in its region. The version is then written by an
// ordinary PUT, which is forwarded to the leader and authorized again.
func (h *Handler) PublishFile(w http.ResponseWriter, r *http.Request) {
	w, r = respond.Watch(w, r, respond.OwnerOf(r.Context()))
	version, uploads, err := h.receiveFile(w, r)
	var body []byte
	if err == nil {
		body, err = json.Marshal(version)
	}
	if err != nil {
		respond.Error(h.o.Log, w, r, err)
		return
	}
	put := r.Clone(r.Context())
	put.URL.Path = strings.TrimSuffix(r.URL.Path, "/file")
	put.URL.RawPath = ""
	put.Body = io.NopCloser(bytes.NewReader(body))
	put.ContentLength = int64(len(body))
	put.TransferEncoding = nil
	put.Header.Del("Content-Length")
	put.Header.Del("Expect")
	put.Header.Del("If-Match")
	put.Header.Set("Content-Type", "application/json")
	put.Header.Set("If-None-Match", "*")
	response := &statusRecorder{ResponseWriter: w}
	h.o.API.ServeHTTP(response, put)
	if response.status/100 == 4 && len(uploads) > 0 { // after a 5xx, the version may exist
		h.o.Files.Discard(r.Context(), uploads)
	}
}

// receiveFile stores the request body and returns the version that uses its disks.
func (h *Handler) receiveFile(w http.ResponseWriter, r *http.Request) (v1.Version, []v1.Upload, error) {
	version, options, err := parseFileQuery(r.URL.Query())
	if err != nil {
		return version, nil, err
	}

	limit := h.o.Files.MaxFileSize()
	if limit == 0 {
		limit = math.MaxInt64
	}
	if r.ContentLength > limit {
		return version, nil, &gallery.Error{
			Kind:  gallery.ErrLimit,
			Field: "body",
			Message: fmt.Sprintf(
				"the file has %d bytes, and imports.max_size allows %d; use loggia publish", r.ContentLength, limit),
		}
	}

	if version, err = h.planVersion(r, version); err != nil {
		return version, nil, err
	}
	template := v1.UploadRequest{Target: version.ID, EncryptionSet: version.EncryptionSet}
	if version.Location != string(resource.CallerOf(r.Context()).Region) {
		template.Location = version.Location
	}

	if resource.IsDryRun(r.Context()) { // an import stands in for the file, so that the write meets all other rules
		version.Imports = []v1.Import{{LUN: gallery.LUNOS, URI: "https://upload.invalid/file"}}
		return version, nil, nil
	}
	uploads, err := h.o.Files.Ingest(r.Context(), template, options, respond.Body(w, r, limit), r.ContentLength)
	for n, upload := range uploads {
		version.Disks = append(version.Disks, v1.Disk{LUN: gallery.LUNOS + n, Disk: upload.Disk})
	}
	return version, uploads, err
}

// planVersion checks a new version before its file is sent, and adds its id, its regions and its encryption set.
func (h *Handler) planVersion(r *http.Request, in v1.Version) (v1.Version, error) {
	ctx := r.Context()
	ref, err := versionRef(r)
	if err != nil {
		return in, err
	}
	if ref.Kind == gallery.ArtifactApplication {
		return in, &gallery.Error{
			Kind:     gallery.ErrInvalid,
			Resource: ref.String(),
			Message:  "this route takes disk images; use loggia app publish for an application",
		}
	}

	image, err := h.s.Galleries.Image(ctx, ref.ImageRef)
	if err != nil {
		return in, err
	}
	if _, err := h.s.Galleries.Version(ctx, ref); err == nil && in.ReplacesImport == "" {
		return in, &gallery.Error{
			Kind:     gallery.ErrConflict,
			Resource: ref.String(),
			Message:  "already exists; choose another version number",
		}
	}
	for _, target := range in.TargetRegions {
		if _, err := h.s.Cluster.Region(ctx, target.Name); err != nil {
			return in, err
		}
	}

	in.Disks = []v1.Disk{{LUN: gallery.LUNOS, Disk: uuid.NewString()}} // a placeholder
	write := resource.Write{Group: resource.ScopeOf(ctx).Group, DryRun: true, DisksFromSource: true, Inherit: true}
	write.UseDefaults = !in.IgnoreDefaults
	write.Replaces = in.ReplacesImport
	row, err := h.s.Galleries.UpdateVersion(ctx, ref, write, with(replaceVersion, in))
	if err != nil {
		return in, err
	}

	planned := toVersion(row)
	in.Disks, in.ID = nil, image.Scope()+"/versions/"+planned.Name
	in.Location = planned.Location
	in.TargetRegions = planned.TargetRegions
	in.EncryptionSet = planned.EncryptionSet
	return in, nil
}

// parseFileQuery reads the settings of PublishFile. An unknown parameter is an error, since a misspelled
// encryptionSet would otherwise publish plaintext.
func parseFileQuery(query url.Values) (v v1.Version, o gallery.ImportOptions, err error) {
	for name, values := range query {
		value := values[0]
		switch name {
		case v1.SubscriptionParam, v1.ResourceGroupParam, "consistency":
		case "location":
			v.Location = value
		case "regions":
			v.TargetRegions, err = parseTargets(strings.Join(values, ","))
		case "encryptionSet":
			v.EncryptionSet = value
			if strings.TrimSpace(value) == "" {
				err = errors.New("is empty; give it a value, or omit the parameter for the default encryption")
			}
		case "excludeFromLatest":
			v.ExcludeFromLatest, err = parseBool(value)
		case "ignoreDefaults":
			v.IgnoreDefaults, err = parseBool(value)
		case "endOfLifeDate":
			v.EndOfLife = new(time.Time)
			if v.EndOfLife.UnmarshalText([]byte(value)) != nil {
				err = fmt.Errorf("%.64q must be an RFC 3339 time", value)
			}
		case "tag":
			v.Tags, err = parseTags(values)
		case "checksum":
			o.Checksum = checksum.WithAlgorithm(value)
			_, err = checksum.Parse(o.Checksum)
		case "replacesImport":
			v.ReplacesImport = value
		case "member":
			o.Member = value
		case "asIs":
			o.AsIs, err = parseBool(value)
		default:
			return v, o, &gallery.Error{
				Kind: gallery.ErrInvalid,
				Message: fmt.Sprintf("unknown parameter %.64q; use regions, "+
					"location, encryptionSet, ignoreDefaults, excludeFromLatest, endOfLifeDate, tag, checksum, member, "+
					"replacesImport or asIs", name),
			}
		}
		if err != nil {
			return v, o, &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: err.Error()}
		}
	}
	return v, o, nil
}

func parseBool(text string) (bool, error) {
	if text != "true" && text != "false" {
		return false, fmt.Errorf("%.64q must be true or false", text)
	}
	return text == "true", nil
}

func parseTargets(list string) (targets []v1.TargetRegion, err error) {
	if n := strings.Count(list, ",") + 1; n > gallery.MaxTargetRegions {
		return nil, fmt.Errorf("at most %d entries, got %d", gallery.MaxTargetRegions, n)
	}
	for item := range strings.SplitSeq(list, ",") {
		name, rest, hasCount := strings.Cut(item, "=")
		count, class, _ := strings.Cut(rest, "=")
		target := v1.TargetRegion{Name: name, StorageClass: class}
		if hasCount {
			target.ReplicaCount, err = strconv.Atoi(count)
		}
		if name == "" || err != nil || hasCount && target.ReplicaCount < 1 {
			return nil, fmt.Errorf("%.64q must be REGION[=COUNT[=CLASS]]", item)
		}
		targets = append(targets, target)
	}
	return targets, nil
}

func parseTags(list []string) (map[string]string, error) {
	tags := map[string]string{}
	for _, item := range list {
		key, value, ok := strings.Cut(item, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("%.64q must be KEY=VALUE", item)
		}
		tags[key] = value
	}
	return tags, nil
}

type statusRecorder struct {
	http.ResponseWriter
	status int
}

func (s *statusRecorder) WriteHeader(status int) {
	s.status = status
	s.ResponseWriter.WriteHeader(status)
}

func (s *statusRecorder) Unwrap() http.ResponseWriter { return s.ResponseWriter }
