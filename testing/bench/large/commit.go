package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/cluster/port"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/node/member"
	"loggia/node/raftclient"
	"loggia/transfer/repository"
)

// publishSkeleton does the measured node's part of an upload: it takes the lease, writes to the store and commits.
func (s *site) publishSkeleton(ctx context.Context, v version) error {
	request := v1.UploadRequest{ID: uuid.NewString(), Size: v.size(), Base: []string{}}
	opened, err := s.clients[measuredRegion].OpenUpload(ctx, request)
	if err != nil {
		return err
	}
	id := gallery.UploadID(request.ID)
	reopen := &command.UploadReopen{ID: id, Node: gallery.NodeID(opened.Node), Lease: command.MaxLease}
	granted, err := raftclient.As[command.UploadGranted](s.report(ctx, reopen))
	if err != nil {
		return err
	}
	upload := granted.Upload
	keys, err := repository.NewKeys(string(upload.Domain), upload.Slot)
	if err != nil {
		return err
	}

	writer := &skeleton{objects: filepath.Join(s.storeDir(), "objects"), keys: keys, epoch: upload.Claim.Epoch}
	written, err := writer.write(ctx, v.model)
	if err != nil {
		return fmt.Errorf("write the skeleton %s: %w", v, err)
	}
	// The node of an upload has its segments in the cache. Links stand for those copies, and take no space.
	cache := filepath.Join(s.dataDir(), "cache", string(upload.Store), keys.Prefix())
	for _, ref := range written.segments {
		if err := os.Link(writer.path(keys.Segment(ref.Epoch, ref.ID)), filepath.Join(cache, ref.ID.String())); err != nil {
			return err
		}
	}

	disk := uuid.NewString()
	if _, err := s.report(ctx, &command.UploadComplete{
		ID:              id,
		Epoch:           upload.Claim.Epoch,
		RepositoryEpoch: granted.RepositoryEpoch,
		Disk:            gallery.DiskID(disk),
		Root:            written.root.ID(),
		Table:           written.table.ID(),
		Data:            written.root.Data,
		Stored:          written.table.Stored,
		Add:             stores.Segments(written.segments),
	}); err != nil {
		return err
	}
	s.spans.Add(v.spans)
	return s.createVersion(ctx, measuredRegion, v, disk)
}

// report commits a node's report, with the credentials of the measured node. It tries both nodes, since either may lead.
func (s *site) report(ctx context.Context, c command.Command) (command.Result, error) {
	dir := member.Dir(s.dataDir())
	self, err := dir.Load()
	if err != nil {
		return command.Result{}, err
	}
	credentials, err := member.OpenCredentials(dir, self, slog.New(slog.DiscardHandler))
	if err != nil {
		return command.Result{}, err
	}
	data, err := command.Encode(command.Header{Principal: "node " + string(self.Node), Time: time.Now()}, c)
	if err != nil {
		return command.Result{}, err
	}

	response, err := s.propose(ctx, otherRegion, credentials.Current(), data)
	if errors.Is(err, gallery.ErrNoLeader) {
		response, err = s.propose(ctx, measuredRegion, credentials.Current(), data)
	}
	if err != nil {
		return command.Result{}, fmt.Errorf("report %s: %w", c.Kind(), err)
	}
	result, err := command.DecodeResult(response)
	if err != nil {
		return result, err
	}
	if failure := result.Failure(); failure != nil {
		return result, failure
	}
	return result, nil
}

func (s *site) propose(ctx context.Context, region string, credentials port.Credentials, data []byte) ([]byte, error) {
	conn, node, err := port.Network{}.DialAs(ctx, credentials, strings.TrimPrefix(s.cluster.Address(region), "https://"))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := peer.NewClient(func(context.Context, gallery.NodeID) (net.Conn, error) { return conn, nil })
	defer client.Close()
	return client.Propose(ctx, gallery.NodeID(node), data)
}
