package raftclient

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/nodetest"
)

// leaderOnly lists the code in package node that runs only on the leader, or on a stopped node.
var leaderOnly = []string{"bootstrap.go", "clustertime.go", "auth/tokens/leader.go", "controller/controllertest/", "controller/leader/",
	"member/joining.go", "member/rotation.go", "operatortoken/issuer.go", "raftclient/clockguard.go", "recovery/", "service/",
	"controller/cataloger/compare.go", // it only computes the id of a signature, and proposes nothing
}

// goldenEntries returns one encoded entry of each kind, by the name of its type.
func goldenEntries(t *testing.T) map[string][]byte {
	entries := map[string][]byte{}
	for _, d := range command.Defs() {
		text, err := os.ReadFile(fmt.Sprintf("../../fsm/command/testdata/%03d.%s.v1.hex", d.Kind, d.Name))
		data, hexErr := hex.DecodeString(strings.TrimSpace(string(text)))
		e, decodeErr := command.Decode(data)
		if err := errors.Join(err, hexErr, decodeErr); err != nil {
			t.Fatalf("%s: %v", d.Name, err)
		}
		entries[reflect.TypeOf(e.Body).Elem().Name()] = data
	}
	return entries
}

func proposer(self gallery.NodeID, log ProposalLog) *Proposer {
	return &Proposer{Self: self, Log: log, Clock: nodetest.Clock(func() time.Time { return midnight }), State: stateAt(command.CurrentVersion)}
}

func TestLeaderAcceptsEveryCommandThatAFollowerBuilds(t *testing.T) {
	entries, literal, source := goldenEntries(t), regexp.MustCompile(`command\.(\w+)\{`), os.DirFS("..")
	leader, checked := proposer("self", &newLeader{}), map[string]bool{}
	err := fs.WalkDir(source, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") ||
			slices.ContainsFunc(leaderOnly, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
			return err
		}
		text, err := fs.ReadFile(source, path)
		for _, match := range literal.FindAllStringSubmatch(string(text), -1) {
			if entry, ok := entries[match[1]]; ok {
				checked[match[1]] = true
				// The golden values are not valid, so the log stops the entry once it has been admitted.
				if _, err := leader.Accept(t.Context(), "follower", entry); !errors.Is(err, gallery.ErrNoLeader) {
					t.Errorf("node/%s builds %s: %v; declare the kind byAnyNode, or list the file in leaderOnly", path, match[1], err)
				}
			}
		}
		return err
	})
	if err != nil || !checked["ReplicaAdopt"] || !checked["NodeReportHealth"] {
		t.Fatalf("checked %v: %v", checked, err)
	}
}

// A test with one node must notice a kind that followers could not send.
func TestLeaderRefusesItsOwnUndeclaredReport(t *testing.T) {
	log := &quiet{}
	if _, err := proposer("self", log).Report(t.Context(), &command.ExpireClaims{}); !errors.Is(err, gallery.ErrForbidden) || log.taken != 0 {
		t.Errorf("%v, %d taken", err, log.taken)
	}
}

// olderLeader refuses reports, as 0.4.0 does with two kinds.
type olderLeader struct{}

func (olderLeader) Propose(context.Context, gallery.NodeID, []byte) ([]byte, error) {
	return nil, &gallery.Error{Kind: gallery.ErrForbidden, Message: "not a node report"}
}

func TestRefusalIsLoggedWithoutFloodingTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := proposer("follower", &quiet{})
		p.Forwarder, p.Logger = olderLeader{}, slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
		for range 15 {
			if _, err := p.Report(t.Context(), &command.NodeReportHealth{ID: someID}); !errors.Is(err, gallery.ErrForbidden) {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if strings.Count(out.String(), "report=node.reportHealth") != 2 {
			t.Errorf("want 2 warnings in 15 minutes:\n%s", &out)
		}
	})
}
