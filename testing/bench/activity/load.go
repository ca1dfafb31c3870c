package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/google/uuid"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/node/activity"
	"loggia/node/recovery"
	"loggia/testing/harness/clusterlab"
)

// resourceID returns one of 2,000 versions.
func resourceID(n int) string {
	return fmt.Sprintf("/subscriptions/%s/resourceGroups/images/providers/Microsoft.Compute/galleries/prod/images/image%d/versions/1.0.%d",
		uuid.Nil, n%20, n/20%100)
}

// load applies the events to a backup of the node and restarts the node from it. The rate limits of the API would
// stretch that many events over hours.
func load(ctx context.Context, cluster *clusterlab.Cluster, dir string, events int, span time.Duration) error {
	backup, data := filepath.Join(dir, "backup"), filepath.Join(dir, region, "node")
	if _, err := cluster.Run(ctx, io.Discard, region, "operator", "backup", backup); err != nil {
		return err
	}
	content, err := os.ReadFile(backup)
	if err := errors.Join(err, cluster.Node(region).Stop(), os.RemoveAll(data)); err != nil {
		return err
	}
	m := machine.NewWithArchive(activity.ArchiveIn(dir))
	secrets, err := recovery.ReadBackup(bytes.NewReader(content), m)
	if err != nil {
		return err
	}
	if err := appendEvents(m, events, span); err != nil {
		return err
	}
	if err := atomicfile.WriteFunc(backup, 0o600, func(w io.Writer) error { return recovery.WriteBackup(w, secrets, m.Snapshot()) }); err != nil {
		return err
	}
	config := filepath.Join(dir, region, "loggia.yaml")
	if _, err := cluster.Run(ctx, io.Discard, region, "operator", "restore", backup, "--config", config); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(dir, "activity"), filepath.Join(data, "activity")); err != nil {
		return err
	}
	if err := cluster.Start(ctx, region); err != nil {
		return err
	}
	return cluster.WaitReady(ctx, region)
}

func appendEvents(m *machine.Machine, count int, span time.Duration) error {
	const perCommand = 64
	now, caller := time.Now(), uuid.NewString()
	for n := 0; n < count; {
		var report command.ActivityReport
		for ; n < count && len(report.Events) < perCommand; n++ {
			report.Events = append(report.Events, gallery.Event{Time: now.Add(span / time.Duration(count) * time.Duration(n-count)),
				Category: gallery.CategoryDataAccess, Operation: "Microsoft.Compute/galleries/images/versions/read",
				Resource: resourceID(n), Status: gallery.EventSucceeded, Caller: caller,
				Origin: gallery.Origin{CallerName: "host", Address: "192.0.2.1", Method: "GET", CorrelationID: uuid.NewString()}})
		}
		entry, err := command.Encode(command.Header{Time: now}, &report)
		if err != nil {
			return err
		}
		index, term := m.Applied()
		if err, failed := m.Apply(index+1, term, entry).(error); failed {
			return err
		}
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	fmt.Printf("applying %d events took %d MiB of memory from the OS\n", count, memory.Sys>>20)
	return nil
}
