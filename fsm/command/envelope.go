// Package command defines the commands of the Raft log: their kinds, bodies, results and encoding.
package command

import (
	"errors"
	"fmt"
	"time"

	"github.com/fxamacker/cbor/v2"

	"loggia/gallery"
)

// Kind identifies a type of command. Kinds are never removed, even when they are no longer used.
type Kind uint16

// Command is the body of one kind.
type Command interface {
	// Kind returns the command's kind.
	Kind() Kind
	// Check validates the body without reading the state, and returns a *gallery.Error. The proposer calls it to fail
	// early, and apply calls it again to enforce it.
	Check() error
}

// Header holds the fields that every command has in addition to its body.
type Header struct {
	// RequestID is the idempotency key: a repeat within 24 h of state time returns the first result (M2). It is empty
	// for node reports, which are fenced by their lease's epoch instead.
	RequestID string
	Principal string    // the caller, as shown to users and in the activity log
	Time      time.Time // the proposer's clock; the state's time is the largest seen
	// Operation requests an asynchronous operation that tracks the write. It may be nil.
	Operation *gallery.OperationStart
	// Origin describes the request for the activity log; nil for the cluster's own commands.
	Origin *gallery.Origin
}

// MaxRequestID and MaxPrincipal bound a header, in bytes.
const (
	MaxRequestID = 128
	MaxPrincipal = 256
)

// Envelope is one decoded Raft entry.
type Envelope struct {
	Header
	Kind    Kind
	Version uint16 // of the kind's body
	Body    Command
}

type envelope struct {
	Kind      Kind                    `cbor:"1,keyasint"`
	Version   uint16                  `cbor:"2,keyasint"`
	RequestID string                  `cbor:"3,keyasint,omitempty"`
	Principal string                  `cbor:"4,keyasint,omitempty"`
	Time      time.Time               `cbor:"5,keyasint"`
	Body      cbor.RawMessage         `cbor:"6,keyasint"`
	Operation *gallery.OperationStart `cbor:"7,keyasint,omitempty"`
	Origin    *gallery.Origin         `cbor:"8,keyasint,omitempty"`
}

// FatalError means that this binary cannot apply a Raft entry. The process must stop, because its state would otherwise
// diverge from that of the other nodes (M4).
type FatalError struct {
	Index uint64 // of the entry, or 0 if unknown
	Err   error
}

func (e *FatalError) Error() string {
	return fmt.Sprintf("cannot apply the log's entry %d: %v", e.Index, e.Err)
}

// Unwrap returns the cause.
func (e *FatalError) Unwrap() error { return e.Err }

// Fatal always returns true: the process must stop.
func (e *FatalError) Fatal() bool { return true }

// ErrUnknownKind is returned for a kind, or a version of a kind, that this binary does not know.
var ErrUnknownKind = errors.New("unknown command kind")

var errHeader = errors.New("invalid command header")

// Encode encodes a command as a Raft entry. It returns a *gallery.Error if the body fails its Check or Decode would
// reject the result, so an undecodable entry is never proposed.
func Encode(h Header, body Command) ([]byte, error) {
	d, ok := defs[body.Kind()]
	if !ok {
		return nil, fmt.Errorf("%w: %d", ErrUnknownKind, body.Kind())
	}
	if err := body.Check(); err != nil {
		return nil, err
	}
	if h.Operation != nil {
		if err := h.Operation.Validate(); err != nil {
			return nil, err
		}
	}

	raw, err := Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("encode body of %s: %w", d.Name, err)
	}
	out, err := Marshal(envelope{d.Kind, d.version(body), h.RequestID, h.Principal, h.Time.UTC(), raw, h.Operation, h.Origin})
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", d.Name, err)
	}

	if len(out) > MaxSize {
		return nil, &gallery.Error{
			Kind:    gallery.ErrLimit,
			Op:      d.Name,
			Field:   "body",
			Message: fmt.Sprintf("the command has %d bytes, at most %d are allowed", len(out), MaxSize),
		}
	}
	if _, err := Decode(out); err != nil {
		return nil, &gallery.Error{Kind: gallery.ErrInvalid, Op: d.Name, Message: "the command cannot be encoded", Err: err}
	}
	return out, nil
}

// Decode decodes one Raft entry. Any error means that this binary cannot apply the entry. It does not call Check,
// because an invalid body is an ordinary command failure that apply reports.
func Decode(data []byte) (Envelope, error) {
	if len(data) > MaxSize {
		return Envelope{}, fmt.Errorf("%w: %d bytes, at most %d", errHeader, len(data), MaxSize)
	}
	var e envelope
	if err := Unmarshal(data, &e); err != nil {
		return Envelope{}, fmt.Errorf("decode command: %w", err)
	}
	d, ok := defs[e.Kind]
	if !ok || e.Version == 0 || e.Version > d.Version {
		return Envelope{}, fmt.Errorf("%w: %d, version %d", ErrUnknownKind, e.Kind, e.Version)
	}
	if err := e.check(); err != nil {
		return Envelope{}, err
	}
	body := d.body()
	if err := Unmarshal(e.Body, body); err != nil {
		return Envelope{}, fmt.Errorf("decode body of %s: %w", d.Name, err)
	}
	if v := d.version(body); e.Version != v {
		return Envelope{}, fmt.Errorf("%w: %s of version %d holds fields of version %d", errHeader, d.Name, e.Version, v)
	}
	return Envelope{Header{e.RequestID, e.Principal, e.Time.UTC(), e.Operation, e.Origin}, e.Kind, e.Version, body}, nil
}

// maxTime is the latest time that an entry may have. It leaves room for deadlines before the year 9999, where RFC 3339
// ends.
var maxTime = time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)

func (e *envelope) check() error {
	switch {
	case len(e.RequestID) > MaxRequestID:
		return fmt.Errorf("%w: request id of %d bytes", errHeader, len(e.RequestID))
	case len(e.Principal) > MaxPrincipal:
		return fmt.Errorf("%w: principal of %d bytes", errHeader, len(e.Principal))
	case e.Time.Unix() < 0 || e.Time.After(maxTime):
		return fmt.Errorf("%w: time %s", errHeader, e.Time)
	}
	return nil
}

// The limits of the decoder. No length inside a command can exceed MaxSize.
const (
	// MaxSize bounds an encoded command, in bytes (M8).
	MaxSize = 32 << 10
	// MaxResult bounds an encoded result, in bytes.
	MaxResult   = 64 << 10
	maxElements = 16 << 10
	maxNesting  = 16
)

// encMode writes core-deterministic CBOR (RFC 8949, 4.2.1); times as RFC 3339 text in UTC.
var encMode = must(func() (cbor.EncMode, error) {
	o := cbor.CoreDetEncOptions()
	o.Time = cbor.TimeRFC3339NanoUTC
	return o.EncMode()
}())

// decMode rejects what encMode never writes: duplicate keys, unknown fields (M4), indefinite lengths, tags and invalid
// UTF-8.
var decMode = must(cbor.DecOptions{
	DupMapKey:         cbor.DupMapKeyEnforcedAPF,
	ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
	IndefLength:       cbor.IndefLengthForbidden,
	TagsMd:            cbor.TagsForbidden,
	MaxArrayElements:  maxElements,
	MaxMapPairs:       maxElements,
	MaxNestedLevels:   maxNesting,
}.DecMode())

// Marshal encodes a row or a command as deterministic CBOR.
func Marshal(v any) ([]byte, error) { return encMode.Marshal(v) }

// Unmarshal decodes the output of Marshal. It rejects unknown fields and duplicate keys.
func Unmarshal(b []byte, v any) error { return decMode.Unmarshal(b, v) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // options are constants; a test constructs them
	}
	return v
}
