package history

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// stampedMarks limits the marks in a signed stamp. A history that has left another more terms ago is still recognized as
// different, but the point at which they parted is unknown.
const stampedMarks = 32

// stamp identifies a committed cluster state and the history that has led to it.
type stamp struct {
	Node       gallery.NodeID        `json:"node"` // that has applied the state
	Generation uint64                `json:"generation"`
	Index      uint64                `json:"index"`
	Term       uint64                `json:"term"`
	Time       time.Time             `json:"time"`
	Marks      []gallery.HistoryMark `json:"marks,omitempty"`
	Partial    bool                  `json:"partial,omitempty"` // there may be earlier marks
}

// stampOf describes a state with up to limit marks.
func stampOf(node gallery.NodeID, v *state.View, limit int) stamp {
	meta := v.Meta()
	s := stamp{Node: node, Index: meta.Index, Term: meta.Term, Time: meta.Time}
	if c := v.Cluster(); c != nil {
		s.Generation = c.Generation
		s.Marks = c.Marks[max(0, len(c.Marks)-limit):]
		s.Partial = len(c.Marks) >= limit
	}
	return s
}

// signer authenticates values with the cluster secret, which no store contains.
type signer []byte

const purposeHead = "head"

var encoding = base64.RawURLEncoding

func (s signer) mac(purpose, payload string) string {
	h := hmac.New(sha256.New, s)
	h.Write([]byte("loggia history 1\n" + purpose + "\n" + payload))
	return encoding.EncodeToString(h.Sum(nil))
}

// signable lists the values that nodes sign.
type signable interface {
	stamp | request | response | spans | recoveryRecord
}

// sign returns one line of text that only verify with the same purpose accepts.
func sign[T signable](s signer, purpose string, value T) string {
	plain, _ := json.Marshal(value) // the times of a state are always in JSON's range
	payload := encoding.EncodeToString(plain)
	return payload + "." + s.mac(purpose, payload)
}

// readSigned returns the value in the first line of a file, whose name is the purpose of its signature. The value is zero
// if the file is missing or damaged.
func readSigned[T signable](s signer, dir, name string) T {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	line, _, _ := strings.Cut(string(text), "\n")
	value, _ := verify[T](s, name, line)
	return value
}

// verify reverses sign. It parses nothing that is not authentic.
func verify[T signable](s signer, purpose, text string) (value T, ok bool) {
	payload, mac, _ := strings.Cut(text, ".")
	if !hmac.Equal([]byte(mac), []byte(s.mac(purpose, payload))) {
		return value, false
	}
	plain, err := encoding.DecodeString(payload)
	ok = err == nil && json.Unmarshal(plain, &value) == nil
	return value, ok
}
