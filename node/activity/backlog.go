package activity

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"loggia/fsm/command"
	"loggia/internal/atomicfile"
)

// backlogChunk keeps each array of a backlog file within the limits of the decoder.
const backlogChunk = 1000

// backlogFile holds what a node has not yet committed, across restarts. Without a path it stores nothing.
type backlogFile struct {
	path    string
	log     *slog.Logger
	exists  bool
	failing bool
}

// loadBacklog returns the saved items. A damaged file is logged, and does not keep the node from starting.
func loadBacklog[T any](f *backlogFile) []T {
	data, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	f.exists = true
	var chunks [][]T
	if err == nil {
		err = command.Unmarshal(data, &chunks)
	}
	if err != nil {
		f.log.Error("cannot read the unreported activity of the previous run; it is lost", "file", f.path, "error", err)
		return nil
	}
	return slices.Concat(chunks...)
}

// saveBacklog replaces the saved items durably, and reports whether that succeeded. An empty backlog has no file.
func saveBacklog[T any](f *backlogFile, items []T) bool {
	if f.path == "" || len(items) == 0 && !f.exists {
		return true
	}
	data, err := command.Marshal(slices.Collect(slices.Chunk(items, backlogChunk)))
	switch {
	case err != nil:
	case len(items) > 0:
		f.exists = true
		err = atomicfile.Write(f.path, data, 0o600)
	default:
		if err = os.Remove(f.path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		f.exists = err != nil
	}
	if err != nil && !f.failing {
		f.log.Warn("cannot save unreported activity; a restart would lose it", "file", f.path, "error", err)
	}
	f.failing = err != nil
	return err == nil
}
