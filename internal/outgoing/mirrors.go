package outgoing

import (
	"slices"
	"sync"
)

const maxUnstableURLs = 256

// unstableURLs lists the URLs whose ETag or data changed between range requests. Mirrors with different ETags look
// the same as a file that was replaced, so their ranges must not be combined. The next attempt downloads such
// a file in a single response, which is right in both cases.
type unstableURLs struct {
	mu   sync.Mutex
	urls []string // oldest first
}

func (u *unstableURLs) contains(url string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Contains(u.urls, url)
}

func (u *unstableURLs) add(url string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !slices.Contains(u.urls, url) {
		u.urls = append(u.urls[max(0, len(u.urls)+1-maxUnstableURLs):], url)
	}
}

func (u *unstableURLs) remove(url string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.urls = slices.DeleteFunc(u.urls, func(other string) bool { return other == url })
}
