package node

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"

	v1 "loggia/api/v1"
	"loggia/internal/filelock"
	"loggia/node/health"
)

// indexCacheLock detects another running node with the same index cache. Each would delete files that the other uses.
type indexCacheLock struct {
	n *Node

	mu      sync.Mutex
	waiting bool     // another node had the lock at the last attempt
	file    *os.File // nil if it could not be created
}

// lockIndexCache never fails, because a node works without the lock.
func lockIndexCache(n *Node, dir string) *indexCacheLock {
	l := &indexCacheLock{n: n}
	var err error
	if l.file, err = os.OpenFile(filepath.Join(dir, ".index-lock"), os.O_RDWR|os.O_CREATE, 0o600); err == nil {
		err = l.tryLock()
	}
	if err != nil {
		n.log.Info("cannot tell whether another node uses the index cache", "error", err)
	} else if l.waiting {
		n.log.Warn("another node shares this index cache; give each its own index_cache.path", "path", dir)
	}
	return l
}

func (l *indexCacheLock) tryLock() error {
	locked, err := filelock.TryLock(l.file)
	l.waiting = !locked && err == nil
	return err
}

// Problems implements health.Source.
func (l *indexCacheLock) Problems() []v1.Problem {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting {
		_ = l.tryLock() // an error is no sign of another node
	}
	if !l.waiting {
		return nil
	}
	return []v1.Problem{l.n.problem(health.IndexCacheShared,
		fmt.Sprintf("node %s shares its index cache with another node, so their transfers can fail", l.n.config.Advertise),
		"Set index_cache.path to a directory that only this node uses, and restart it.")}
}

// Close releases the lock.
func (l *indexCacheLock) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = false
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
