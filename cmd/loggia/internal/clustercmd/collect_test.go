package clustercmd

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
)

func TestCollectSaysWhatItWaitsFor(t *testing.T) {
	for state, want := range map[v1.Collection]string{
		{State: "Waiting", Message: "the grace period is 3h0m0s"}: "3h0m0s", {State: "Waiting"}: "2h by default", {State: "Never"}: "marking",
	} {
		note := collectNote(v1.Collections{Value: []v1.Collection{state}}, time.Minute)
		if !strings.Contains(note, want) || !strings.Contains(note, "--no-wait") {
			t.Errorf("%s: %q lacks %q or --no-wait", state.State, note, want)
		}
	}
}

func TestCollectHelpWarnsOfTheWait(t *testing.T) {
	help := collectCommand(&cli.Env{}).Long
	for _, want := range []string{"waits for the whole grace period", "2 hours", "--no-wait"} {
		if !strings.Contains(help, want) {
			t.Errorf("the help lacks %q:\n%s", want, help)
		}
	}
}

// Before cluster version 14, a node reports refused deletions only after the sweep, which already counts as Done.
func TestCollectWaitsForTheEndOfTheRun(t *testing.T) {
	var swept atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		x := v1.Collection{State: "Done", Collecting: "node"}
		if swept.Swap(true) {
			x = v1.Collection{State: "Stopped", Reason: "Store", Message: "access denied"}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v1.Collections{Value: []v1.Collection{x}})
	}))
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	cl, err := client.New(client.Options{Addresses: []string{server.URL}, CACert: ca, Token: "t"})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	_, err = awaitCollection(t.Context(), &output.Printer{Err: io.Discard}, cl, v1.CollectRequest{}, v1.Collecting{})
	if err == nil || !strings.Contains(err.Error(), "aborted: Store: access denied") {
		t.Errorf("got %v", err)
	}
}

func TestCollectionTableTellsRepositoriesApart(t *testing.T) {
	const tenant, rest = "aaaaaaaa-0000-4000-8000-000000000001", "-0000-4000-8000-000000000002"
	const set = "/subscriptions/" + tenant + "/resourceGroups/keys/providers/Microsoft.Compute/diskEncryptionSets/k1"
	for x, want := range map[v1.Collection]string{
		{Domain: tenant}: "aaaaaaaa -",
		{Domain: tenant + "-bbbbbbbb" + rest, EncryptionSet: set}: "bbbbbbbb keys/k1",
		{Domain: tenant + "-cccccccc" + rest, SetDeleted: true}:   "cccccccc (deleted)",
		{Domain: tenant + "-dddddddd" + rest}:                     "dddddddd (unknown)",
	} {
		table := collectionTable(v1.Collections{Value: []v1.Collection{x}})
		cell := func(heading string) string { return table.Rows[0][slices.Index(table.Head, heading)] }
		if got := cell("DOMAIN") + " " + cell("ENCRYPTION SET"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCollectionTableExplainsDefragmentation(t *testing.T) {
	for x, want := range map[v1.Collection]string{
		{State: "Never"}:                                    "-",
		{State: "Done", Defragmented: 2}:                    "2 B",
		{State: "DryRun", Defragmented: 2}:                  "2 B due",
		{State: "Done", DefragmentObstacle: "KeepsDeleted"}: "0 B (off: the bucket keeps deleted objects)",
		{State: "Done", DefragmentObstacle: "Future"}:       "0 B (Future)",
	} {
		table := collectionTable(v1.Collections{Value: []v1.Collection{x}})
		if got := table.Rows[0][slices.Index(table.Head, "DEFRAGMENTED")]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCollectionTableShowsOnlyWhatWasMeasured(t *testing.T) {
	for x, want := range map[v1.Collection]string{
		{State: "Never"}:                       "Never -",
		{State: "Stopped", Reason: "Foreign"}:  "Stopped -",
		{State: "Done"}:                        "Done 0 B",
		{State: "Never", Collecting: "a node"}: "Never (running) -",
		{State: "Never", Collecting: "a node", Progress: v1.WorkProgress{Phase: "Marking", Done: 1, Total: 4}}: "Never (running: marking 25%) -",
	} {
		table := collectionTable(v1.Collections{Value: []v1.Collection{x}})
		cell := func(heading string) string { return table.Rows[0][slices.Index(table.Head, heading)] }
		if got := cell("STATE") + " " + cell("BYTES"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
