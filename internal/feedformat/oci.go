package feedformat

import (
	"fmt"
	"time"

	"loggia/internal/digest"
)

// Media types of the documents that the registry serves as manifests.
const (
	IndexType    = "application/vnd.oci.image.index.v1+json"
	ManifestType = "application/vnd.oci.image.manifest.v1+json"
)

// Templates of the OCI documents. Their only variable text is numbers, digests and names that match plainName.
const (
	descriptorFields = `"mediaType":"%s","digest":"sha256:%s","size":%d`

	imageConfig = `{"created":"%s","architecture":"%s","os":"linux","config":{"Entrypoint":["no-entrypoint"]},` +
		`"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}`

	annotationsField = `"annotations":{"org.opencontainers.image.created":"%s","org.opencontainers.image.version":"%s"}`

	containerDiskManifest = `{"schemaVersion":2,"mediaType":"` + ManifestType + `","config":{%s},"layers":[{%s}],%s}`

	diskArtifactType = "application/vnd.loggia.disk.v1"

	artifactManifest = `{"schemaVersion":2,"mediaType":"` + ManifestType + `","artifactType":"` + diskArtifactType + `",` +
		`"config":{%s},"layers":[{%s,"annotations":{"org.opencontainers.image.title":"%s-%s.qcow2"}}],%s}`

	// Container runtimes skip the artifact because of its operating system. Ironic selects it by disktype.
	imageIndex = `{"schemaVersion":2,"mediaType":"` + IndexType + `","manifests":[` +
		`{%[1]s,"platform":{"architecture":"%[3]s","os":"linux"}},` +
		`{%[2]s,"artifactType":"` + diskArtifactType + `","platform":{"architecture":"%[3]s","os":"unknown"},` +
		`"annotations":{"disktype":"qcow2"}}],%[4]s}`
)

// Document is a small JSON object that a registry serves by its digest.
type Document struct {
	MediaType string
	Digest    digest.Digest
	Body      []byte
}

func newDocument(mediaType, template string, values ...any) Document {
	body := fmt.Appendf(nil, template, values...)
	return Document{MediaType: mediaType, Digest: digest.Of(body), Body: body}
}

func (d Document) descriptor() string {
	return fmt.Sprintf(descriptorFields, d.MediaType, d.Digest, len(d.Body))
}

// OCIImage holds the documents of one version.
type OCIImage struct {
	Index                 Document // what tags point to
	ContainerDisk, Config Document // a container image whose one layer is Layer
	Artifact, EmptyConfig Document // an artifact whose one layer is the qcow2 file
}

// NewOCIImage returns the documents of a version. d must be the result of Compute for id.
func NewOCIImage(id Identity, d Digests) OCIImage {
	created := time.Unix(id.Created, 0).UTC().Format(time.RFC3339)
	annotations := fmt.Sprintf(annotationsField, created, id.Version)
	layer := fmt.Sprintf(descriptorFields, "application/vnd.oci.image.layer.v1.tar", d.Layer, LayerSize(d.Size))
	disk := fmt.Sprintf(descriptorFields, "application/x-qemu-disk", d.SHA256, d.Size)

	var o OCIImage
	o.Config = newDocument("application/vnd.oci.image.config.v1+json", imageConfig, created, id.OCIArchitecture(), d.Layer)
	o.ContainerDisk = newDocument(ManifestType, containerDiskManifest, o.Config.descriptor(), layer, annotations)
	o.EmptyConfig = newDocument("application/vnd.oci.empty.v1+json", "{}")
	o.Artifact = newDocument(ManifestType, artifactManifest, o.EmptyConfig.descriptor(), disk, id.Image, id.Version, annotations)
	o.Index = newDocument(IndexType, imageIndex, o.ContainerDisk.descriptor(), o.Artifact.descriptor(), id.OCIArchitecture(), annotations)
	return o
}
