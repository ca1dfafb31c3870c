package migrate

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"loggia/diskformat"
	"loggia/internal/httpclient"
	"loggia/internal/outgoing"
	"loggia/transfer/image"
)

const (
	sasLifetime   = 24 * time.Hour
	maxExportSize = 64 << 40
)

// exportNetworks are the non-public networks that a SAS URL may lead to, such as those of private endpoints and Azure Stack.
var exportNetworks = []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "::1/128", "fc00::/7"}

// exportedDisk is the content of a managed disk, read from its SAS URL.
type exportedDisk struct {
	diskformat.Disk
	release func()
}

func (d exportedDisk) Close() error {
	defer d.release()
	return d.Disk.Close()
}

// export grants read access to a disk and opens its content. The SAS URL stays in this process.
func (a *Azure) export(ctx context.Context, id string) (exportedDisk, error) {
	blob := &exportedBlob{ctx: ctx, azure: a, id: id}
	if _, err := blob.renew(nil); err != nil {
		blob.close()
		return exportedDisk{}, err
	}
	disk, err := image.New(ctx, blob, image.Options{Format: diskformat.VHD, AsIs: true, MaxSize: maxExportSize})
	if err != nil {
		blob.close()
	}
	return exportedDisk{disk, blob.close}, err
}

// exportedBlob is the VHD of a managed disk. It gets a new SAS URL when Azure refuses the current one, so a download
// can outlast sasLifetime. It is safe for concurrent use.
type exportedBlob struct {
	ctx   context.Context
	azure *Azure
	id    string

	mu      sync.Mutex
	files   []*outgoing.File // one for each SAS URL; reads of the earlier ones may still be in progress
	clients []*outgoing.Client
}

func (b *exportedBlob) current() *outgoing.File {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.files[len(b.files)-1]
}

func (b *exportedBlob) Size() int64 { return b.current().Size() }

func (b *exportedBlob) DataRanges() iter.Seq2[int64, int64] { return b.current().DataRanges() }

func (b *exportedBlob) ReadAt(p []byte, off int64) (int, error) {
	file := b.current()
	n, err := file.ReadAt(p, off)
	if !errors.Is(err, outgoing.ErrRefused) {
		return n, err
	}
	if file, err = b.renew(file); err != nil {
		return 0, fmt.Errorf("renew the refused SAS URL: %w", err)
	}
	return file.ReadAt(p, off)
}

// renew opens the blob at a new SAS URL, unless another reader has replaced the refused one already.
func (b *exportedBlob) renew(refused *outgoing.File) (*outgoing.File, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.files); n > 0 && b.files[n-1] != refused {
		return b.files[n-1], nil
	}

	var access struct{ AccessSAS string }
	err := b.azure.operate(b.ctx, http.MethodPost, link(b.id+"/beginGetAccess", diskAPI),
		object{"access": "Read", "durationInSeconds": int(sasLifetime.Seconds())}, &access)
	if err != nil {
		return nil, err
	}
	sas, err := url.Parse(access.AccessSAS)
	if err != nil || sas.Scheme != "https" {
		return nil, errors.New("unexpected response from Azure: no https SAS URL")
	}

	web, err := outgoing.New(outgoing.Options{
		CA:       b.azure.roots,
		Proxy:    httpclient.EnvironmentProxy,
		RetryFor: retryTimeout,
		Policy:   outgoing.Policy{Allow: []string{"https://" + sas.Host}, Networks: exportNetworks},
	})
	if err != nil {
		return nil, err
	}
	b.clients = append(b.clients, web)

	file, err := web.Open(b.ctx, access.AccessSAS, maxExportSize, os.TempDir(), nil)
	if err != nil {
		return nil, withCAAdvice(err)
	}
	if refused != nil && file.Identity() != refused.Identity() {
		file.Close()
		return nil, errors.New("the temporary disk has changed; repeat the command")
	}

	b.files = append(b.files, file)
	return file, nil
}

func (b *exportedBlob) close() {
	for _, file := range b.files {
		file.Close()
	}
	for _, web := range b.clients {
		web.Close()
	}
}
