package ranged

import (
	"fmt"
	"sync"
)

// Clients keeps one Client per origin, so that connections are reused. It is safe for concurrent use.
type Clients struct {
	Options     // shared by all clients, except for the origin and CA
	Max     int // maximum number of origins

	mu sync.Mutex
	of map[string]*Client
}

// Of returns the Client for an origin, creating it on first use. It returns ErrOrigin if the origin is not allowed or
// would exceed Max.
func (c *Clients) Of(origin, ca string, insecure bool) (*Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := origin + "\n" + ca
	if got := c.of[key]; got != nil {
		return got, nil
	}
	if len(c.of) >= c.Max {
		return nil, fmt.Errorf("%w: more than %d", ErrOrigin, c.Max)
	}
	o := c.Options
	o.Origin, o.CA, o.Insecure = origin, []byte(ca), insecure
	made, err := New(o)
	if err != nil {
		return nil, err
	}
	if c.of == nil {
		c.of = map[string]*Client{}
	}
	c.of[key] = made
	return made, nil
}

// Close ends idle connections.
func (c *Clients) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.of {
		one.Close()
	}
}
