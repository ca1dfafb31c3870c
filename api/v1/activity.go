package v1

import (
	"fmt"
	"net/url"
	"strconv"
	"time"

	"loggia/gallery"
)

// The page size of the activity log.
const (
	DefaultActivityLimit = 100
	MaxActivityLimit     = 1000
)

// ActivityQuery selects events. Empty fields match everything, and case does not matter.
type ActivityQuery struct {
	Scope         string // a resource id; includes everything below it
	Caller        string // id or name
	Status        string
	Category      string
	Provider      string
	CorrelationID string
	Since, Until  time.Time

	Limit       int
	OldestFirst bool
	// Cursor is the sequence number after which the page starts, in the order of the query. 0 is the beginning.
	Cursor uint64
}

// ActivityPage is one page of events.
type ActivityPage struct {
	Value []gallery.Event `json:"value"`
	Next  uint64          `json:"next,omitempty"` // cursor of the next page, which may be empty
	Head  uint64          `json:"head"`           // sequence number of the newest event in the log
	// TokenCallers is set on the first page if the query's caller names tokens. Their events are recorded under these callers.
	TokenCallers []string `json:"tokenCallers,omitempty"`
}

// ActivityVerified describes an intact hash chain.
type ActivityVerified struct {
	First  uint64 `json:"first"`
	Last   uint64 `json:"last"`
	Events int    `json:"events"`
	Hash   string `json:"hash"` // of the last event
}

func (q *ActivityQuery) texts() map[string]*string {
	return map[string]*string{"scope": &q.Scope, "caller": &q.Caller, "status": &q.Status, "category": &q.Category,
		"provider": &q.Provider, "correlationId": &q.CorrelationID}
}

func (q *ActivityQuery) times() map[string]*time.Time {
	return map[string]*time.Time{"since": &q.Since, "until": &q.Until}
}

func (q *ActivityQuery) cursorParam() string {
	if q.OldestFirst {
		return "after"
	}
	return "before"
}

// Values returns the parameters of GET /v1/activity.
func (q *ActivityQuery) Values() url.Values {
	values := url.Values{q.cursorParam(): {strconv.FormatUint(q.Cursor, 10)}}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	for name, text := range q.texts() {
		if *text != "" {
			values.Set(name, *text)
		}
	}
	for name, t := range q.times() {
		if !t.IsZero() {
			values.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return values
}

// ParseActivityQuery is the inverse of Values.
func ParseActivityQuery(values url.Values) (q ActivityQuery, err error) {
	invalid := func(name, rule string) error {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: name, Message: fmt.Sprintf("%.64q: %s", values.Get(name), rule)}
	}
	for name, text := range q.texts() {
		*text = values.Get(name)
	}
	for name, t := range q.times() {
		if text := values.Get(name); text != "" && t.UnmarshalText([]byte(text)) != nil {
			return q, invalid(name, "must be an RFC 3339 time")
		}
	}
	q.OldestFirst = values.Has("after")
	if q.OldestFirst && values.Has("before") {
		return q, invalid("before", "cannot be combined with after")
	}
	if text := values.Get(q.cursorParam()); text != "" {
		if q.Cursor, err = strconv.ParseUint(text, 10, 64); err != nil {
			return q, invalid(q.cursorParam(), "must be a sequence number")
		}
	}
	if text := values.Get("limit"); text != "" {
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 || q.Limit > MaxActivityLimit {
			return q, invalid("limit", fmt.Sprintf("must be 1 to %d", MaxActivityLimit))
		}
	}
	return q, nil
}
