//go:build clients

package e2e

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/api/azure/fault"
	"loggia/testing/harness/ciissuer"
	"loggia/testing/harness/seeded"
)

// debianPython has Debian's Azure CLI and SDK.
const debianPython = "/usr/bin/python3"

// clientEnv is the base environment of an Azure client: no user settings, no telemetry, and a proxy that refuses
// every request, such as a check for updates, to a host other than loopback.
func clientEnv(t *testing.T) []string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Logf("refused a request to %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	home := t.TempDir()
	return []string{
		"PATH=" + os.Getenv("PATH"), "NODE_PATH=" + os.Getenv("NODE_PATH"), "HOME=" + home, "LC_ALL=C.UTF-8",
		"https_proxy=" + proxy.URL, "http_proxy=" + proxy.URL, "no_proxy=127.0.0.1,localhost",
		"AZURE_CONFIG_DIR=" + filepath.Join(home, "azure"), "AZURE_CORE_COLLECT_TELEMETRY=no", "AZURE_CORE_NO_COLOR=true",
		"AZURE_AUTO-UPGRADE_ENABLE=no", "AZURE_EXTENSION_USE_DYNAMIC_INSTALL=no",
	}
}

// stage is a cluster of three server processes, and the environment that the Azure clients use to reach it.
type stage struct {
	*servers
	arm  *arm
	disk string // the snapshot's raw content
	big  string // the raw content of the snapshot for the polling tests
	env  []string
	dir  string // holds the client scripts
	// codes are the error codes that clients received.
	codes map[fault.Code]bool
	// firstFailure is the output of the first scenario that failed.
	firstFailure string
}

func newStage(t *testing.T) *stage {
	t.Helper()
	work := t.TempDir()
	disk := image(t, filepath.Join(work, "disk.raw"), 8, seeded.Seed(t))
	qcow2 := convert(t, disk, "qcow2", filepath.Join(work, "disk.qcow2"))
	vhd := convert(t, disk, "vpc", filepath.Join(work, "disk.vhd"), "-o", "subformat=fixed,force_size=on")
	packages := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, ".gone"):
			http.NotFound(w, r)
			return
		case strings.HasSuffix(r.URL.Path, ".vhd"):
			http.ServeFile(w, r, vhd)
			return
		}
		http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(strings.Repeat("a package ", 100_000)+"!"))
	}))
	t.Cleanup(packages.Close)
	imports := fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", packages.URL)
	s := &stage{codes: map[fault.Code]bool{}, disk: disk}
	t.Cleanup(func() { // runs after the daemons' logs are printed, so that the end of the output has the cause
		if s.firstFailure != "" {
			t.Logf("the first story that failed: %s", s.firstFailure)
		}
	})
	s.servers = startServersWith(t, []string{"north", "east", "south"}, nil, imports)
	dir, err := filepath.Abs("../clients")
	if err != nil {
		t.Fatal(err)
	}
	s.dir = dir
	for line := range strings.Lines(s.ok(t, "acl", "bootstrap")) {
		if name, value, ok := strings.Cut(strings.TrimSpace(strings.TrimPrefix(line, "export ")), "="); ok {
			s.vars[name] = strings.Trim(value, "'")
		}
	}
	s.arm = newARM(t, &s.cluster, "north")
	sub := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"]
	s.arm.want(201, "", "PUT", sub+"/resourceGroups/rg-base", map[string]any{"location": "north"})
	s.at("north").ok(t, "upload", qcow2, "--name", "base", "--resource-group", "rg-base")
	s.big = image(t, filepath.Join(work, "big.raw"), 96, seeded.Seed(t))
	s.at("north").ok(t, "upload", s.big, "--name", "big", "--resource-group", "rg-base")
	base := sub + "/resourceGroups/rg-base/providers/Microsoft.Compute/snapshots/base"
	s.paged(sub, base)
	principal := read[program](t, s.user, "acl", "principal", "create", "somebody")
	expired := strings.TrimSpace(s.ok(t, "token", "create", "short", "--ttl", "1s", "-o", "json"))
	var short struct{ Secret string }
	if err := json.Unmarshal([]byte(expired), &short); err != nil {
		t.Fatal(err)
	}
	s.env = append(clientEnv(t), "STORY_PRINCIPAL="+principal.ID, "STORY_CLIENT_ID="+principal.ClientID, "STORY_CLIENT_SECRET="+principal.ClientSecret, "STORY_EXPIRED="+short.Secret, "STORY_REGIONS=north,east,south", "STORY_SNAPSHOT="+base, fmt.Sprintf("STORY_PAGED=%d", pagedSnapshots), "STORY_DIR="+work,
		"STORY_PACKAGE="+packages.URL+"/agent.tgz", "STORY_VHD="+packages.URL+"/disk.vhd", "REQUESTS_CA_BUNDLE="+s.vars["LOGGIA_CACERT"], "NODE_EXTRA_CA_CERTS="+s.vars["LOGGIA_CACERT"],
		"LOGGIA_ADDRESS="+s.address("north"))
	ci := ciissuer.Start(t, httptest.NewServer)
	s.ok(t, "acl", "principal", "federation", "add", s.vars["LOGGIA_CLIENT_ID"], "ci", "--issuer", ci.URL, "--subject", ciissuer.Subject)
	s.env = append(s.env, "STORY_JOB_TOKEN="+ci.Token(time.Now(), nil),
		"STORY_OTHER_JOB_TOKEN="+ci.Token(time.Now(), map[string]any{"sub": "other"}))
	for _, name := range []string{"LOGGIA_CACERT", "LOGGIA_TENANT", "LOGGIA_SUBSCRIPTION", "LOGGIA_CLIENT_ID", "LOGGIA_CLIENT_SECRET"} {
		if s.vars[name] == "" {
			t.Fatalf("the environment lacks %s", name)
		}
		s.env = append(s.env, name+"="+s.vars[name])
	}
	return s
}

// pagedSnapshots exceeds the page size of 200.
const pagedSnapshots = 205

// paged makes the snapshots that every client lists.
func (s *stage) paged(sub, source string) {
	group := sub + "/resourceGroups/rg-pages"
	s.arm.want(201, "", "PUT", group, map[string]any{"location": "north"})
	for i := range pagedSnapshots {
		s.arm.want(200, "", "PUT", fmt.Sprintf("%s/providers/Microsoft.Compute/snapshots/s%d", group, i), map[string]any{"location": "north",
			"properties": map[string]any{"creationData": map[string]any{"createOption": "Copy", "sourceResourceId": source}}})
	}
}

// command returns the command for a client. A missing client fails the test.
func (s *stage) command(t *testing.T, ctx context.Context, name string, args ...string) *exec.Cmd {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%s is not installed (scripts/setup.sh clients): %v", name, err)
	}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env, cmd.Dir = s.env, s.dir
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// story runs one client's scenario and logs its output.
func (s *stage) story(t *testing.T, name string, args ...string) {
	t.Helper()
	s.storyWith(t, nil, name, args...)
}

func (s *stage) storyWith(t *testing.T, env []string, name string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	began := time.Now()
	cmd := s.command(t, ctx, name, args...)
	cmd.Env = append(append([]string{}, s.env...), env...)
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) > 2 && f[0] == "code" {
			s.codes[fault.Code(f[2])] = true
		}
	}
	t.Logf("%s %s: %v\n%s", filepath.Base(name), strings.Join(args, " "), time.Since(began).Round(time.Millisecond), out)
	if err != nil {
		t.Errorf("the story failed: %v", err)
		s.firstFailure = cmp.Or(s.firstFailure, fmt.Sprintf("%s %s\n%s", filepath.Base(name), strings.Join(args, " "), out))
	}
}

// sdk returns the program with the Go SDK's scenarios, which its make target builds.
func sdk(t *testing.T) string {
	t.Helper()
	path := os.Getenv("LOGGIA_GOSDK")
	if path == "" {
		t.Fatal("LOGGIA_GOSDK names no program: use make test-clients")
	}
	return path
}

// TestClients runs the stock clients of Azure, unmodified, against three regions of real processes.
func TestClients(t *testing.T) {
	s := newStage(t)
	t.Run("Go", func(t *testing.T) { s.story(t, sdk(t), "v8", "v5") })
	t.Run("JavaScript", func(t *testing.T) { s.story(t, "node", "story.mjs") })
	t.Run("Python", func(t *testing.T) { s.story(t, debianPython, "story.py") })
	t.Run("CLI", func(t *testing.T) {
		s.story(t, debianPython, "az.py")
		out := filepath.Join(t.TempDir(), "pulled.raw")
		s.at("east").ok(t, "pull", "gal_keep/debian/1.0.0", "-o", out)
		same(t, s.disk, out)
	})
	t.Run("errors", func(t *testing.T) { s.story(t, sdk(t), "errors") })
	t.Run("an unreachable region", func(t *testing.T) { s.regionDown(t) })
	t.Run("the leader is lost in a poll", func(t *testing.T) { s.lostLeader(t) })
	t.Run("a store that is full", func(t *testing.T) { s.full(t) })
	t.Run("no leader", func(t *testing.T) {
		s.daemons["north"].kill(t)
		s.daemons["south"].kill(t)
		s.storyWith(t, []string{"LOGGIA_ADDRESS=" + s.address("east")}, sdk(t), "alone")
	})
	t.Run("every code was shown", func(t *testing.T) {
		for _, code := range fault.Codes() {
			if why := untriggeredCodes[code]; s.codes[code] == (why != "") {
				t.Errorf("%s: shown %t, though %q", code, s.codes[code], why)
			}
		}
	})
}

// untriggeredCodes lists the error codes that this test cannot trigger, with the reasons.
var untriggeredCodes = map[fault.Code]string{
	fault.InvalidTemplate:     "TestClientsTemplates shows it",
	fault.DeploymentNotFound:  "TestClientsTemplates shows it",
	fault.DeploymentFailed:    "TestClientsTemplates shows it",
	fault.ImageNotFound:       "covered by TestSharingCommands",
	fault.ScopeLocked:         "locks are not there yet",
	fault.InternalServerError: "no request is known that has it",
	fault.GroupBeingDeleted:   "a group's deletion is over within a moment, whatever is cut off",
	fault.OperationTimedOut:   "an operation fails by itself after a day only",
}

// full fills a region's store. The operation must fail and name the region. Once there is space, the same request
// repairs the version.
func (s *stage) full(t *testing.T) {
	for _, r := range s.regions {
		s.ready(t, r)
	}
	leader := s.leader(t, "north")
	region := "east"
	if leader == "east" {
		region = "south"
	}
	// Use data that only the north region has.
	s.at("north").ok(t, "upload", image(t, filepath.Join(t.TempDir(), "new.raw"), 8, seeded.Seed(t)), "--name", "new", "--resource-group", "rg-base")
	conf, err := os.ReadFile(s.conf[region])
	if err != nil {
		t.Fatal(err)
	}
	again := func(text string) {
		t.Helper()
		if err := os.WriteFile(s.conf[region], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s.daemons[region].kill(t)
		s.begin(region)
		s.ready(t, region)
	}
	env := []string{"LOGGIA_ADDRESS=" + s.address(leader), "STORY_SNAPSHOT=/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/rg-base/providers/Microsoft.Compute/snapshots/new", "STORY_GROUP=rg-keep", "STORY_GALLERY=gal_keep"}
	again(strings.Replace(string(conf), "reserve: 1MiB", "reserve: 1000TiB", 1))
	s.storyWith(t, append(env, "STORY_FULL="+region), sdk(t), "full")
	again(string(conf))
	s.storyWith(t, env, sdk(t), "full")
}

// pollers lists the clients that wait for an operation, by the last component of their version number.
func pollers(t *testing.T) [][]string {
	return [][]string{{sdk(t)}, {"node", "story.mjs"}, {debianPython, "story.py"}, {debianPython, "az.py"}}
}

// polls starts every client against a region's node. Each creates a version in three regions and waits with its own
// poller. polls returns once all are waiting. wait blocks until they exit and reports those that failed.
func (s *stage) polls(t *testing.T, region, snapshot, version string) (wait func()) {
	t.Helper()
	var waits []func() (string, error)
	for i, client := range pollers(t) {
		waits = append(waits, s.polling(t, region, snapshot, fmt.Sprintf("%s.%d", version, i), client...))
	}
	return func() {
		t.Helper()
		for i, wait := range waits {
			if state, err := wait(); err != nil || state != "Succeeded" {
				t.Errorf("%s: the poller ended with %q, %v", filepath.Base(pollers(t)[i][len(pollers(t)[i])-1]), state, err)
			}
		}
	}
}

// polling starts one client, and returns when its wait has begun.
func (s *stage) polling(t *testing.T, region, snapshot, version string, client ...string) (wait func() (string, error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	cmd := s.command(t, ctx, client[0], append(client[1:], "poll")...)
	cmd.Env = append(append([]string{}, s.env...), "STORY_SNAPSHOT=/subscriptions/"+s.vars["LOGGIA_SUBSCRIPTION"]+"/resourceGroups/rg-base/providers/Microsoft.Compute/snapshots/"+snapshot,
		"LOGGIA_ADDRESS="+s.address(region), "STORY_GROUP=rg-keep", "STORY_GALLERY=gal_keep", "STORY_IMAGE=debian", "STORY_VERSION="+version)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(out)
	first, err := lines.ReadString('\n')
	if strings.TrimSpace(first) != "polling" {
		t.Fatalf("the story said %q, %v %v\n%s", first, err, cmd.Wait(), errs.String())
	}
	return func() (string, error) {
		defer cancel()
		rest, _ := io.ReadAll(lines)
		if err := cmd.Wait(); err != nil {
			return "", fmt.Errorf("%w: %s", err, errs.String())
		}
		return strings.TrimSpace(string(rest)), nil
	}
}

// version returns the resource of a version that a client left behind.
func (s *stage) version(name string) string {
	return "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/rg-keep/providers/Microsoft.Compute/galleries/gal_keep/images/debian/versions/" + name
}

// checkInProgress checks that a version is complete in every region but one, and that its operation is in progress and names
// that region.
func (s *stage) checkInProgress(t *testing.T, from, version, but string) {
	t.Helper()
	a := s.arm.on(t)
	eventually(t, version+" to be whole but in "+but, func() error {
		r := a.do("GET", s.address(from)+s.version(version)+"?api-version="+armVersion+"&$expand=ReplicationStatus", nil)
		rows, _ := r.at("properties.replicationStatus.summary").([]any)
		done := 0
		for _, x := range rows {
			if m := x.(map[string]any); m["state"] == "Completed" && m["region"] != but {
				done++
			}
		}
		if done != 2 {
			return fmt.Errorf("%d regions are complete: %s", done, r.raw)
		}
		// On a slow machine, the first attempt to write to the missing store has already failed, and waits for its retry.
		state := r.at("properties.replicationStatus.aggregatedState")
		retrying := state == "Failed" && strings.Contains(string(r.raw), `"nextRetry"`)
		if r.at("properties.provisioningState") != "Creating" || state != "InProgress" && !retrying {
			t.Fatalf("with a region missing: %s", r.raw)
		}
		return nil
	})
}

// regionDown stops a target region. Each client's operation must stay in progress and name the region, while the other
// replicas are usable. The operations finish when the region returns.
func (s *stage) regionDown(t *testing.T) {
	leader := s.leader(t, "north")
	gone := "south"
	if leader == gone {
		gone = "east"
	}
	s.daemons[gone].kill(t)
	wait := s.polls(t, leader, "big", "2.0")
	for i := range pollers(t) {
		s.checkInProgress(t, leader, fmt.Sprintf("2.0.%d", i), gone)
	}
	made := s.arm.on(t).want(201, "", "PUT", s.address(leader)+s.version("2.1.0"), map[string]any{"location": "north", "properties": map[string]any{
		"publishingProfile": map[string]any{"targetRegions": []any{map[string]any{"name": "north"}, map[string]any{"name": gone}}},
		"storageProfile":    map[string]any{"source": map[string]any{"id": s.version("2.0.0")}}}})
	if op := s.arm.on(t).do("GET", made.header.Get("Azure-AsyncOperation"), nil); op.body["status"] != "InProgress" || !strings.Contains(fmt.Sprint(op.body["details"]), gone) ||
		op.body["percentComplete"] != 50.0 {
		t.Errorf("the operation does not say that it is half done and waits for %s: %s", gone, op.raw)
	}
	s.storyWith(t, []string{"LOGGIA_ADDRESS=" + s.address(leader), "STORY_GROUP=rg-keep", "STORY_GALLERY=gal_keep", "STORY_IMAGE=debian", "STORY_VERSION=2.2.0"}, sdk(t), "withdrawn")
	out := filepath.Join(t.TempDir(), "pulled.raw")
	other := map[string]string{"north": "east", "east": "north", "south": "north"}[gone]
	s.at(other).ok(t, "pull", "gal_keep/debian/2.0.0", "-o", out)
	same(t, s.big, out)
	s.begin(gone)
	defer s.ready(t, gone)
	wait()
}

// lostLeader kills the leader during a replication, while every client polls another node. No client may fail. The
// replication cannot finish early because the store of the leader's region is unavailable until that region returns.
func (s *stage) lostLeader(t *testing.T) {
	for _, r := range s.regions {
		s.ready(t, r)
	}
	leader := s.leader(t, "north")
	other := map[string]string{"north": "east", "east": "south", "south": "north"}[leader]
	s.at(other).ok(t, "upload", image(t, filepath.Join(t.TempDir(), "lost.raw"), 8, seeded.Seed(t)), "--name", "lost", "--resource-group", "rg-base")
	store := filepath.Join(s.home(leader), "store")
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	wait := s.polls(t, other, "lost", "3.0")
	for i := range pollers(t) {
		s.checkInProgress(t, other, fmt.Sprintf("3.0.%d", i), leader)
	}
	s.daemons[leader].kill(t)
	s.storyWith(t, []string{"LOGGIA_ADDRESS=" + s.address(other)}, sdk(t), "write")
	eventually(t, "another leader", func() error {
		if s.leader(t, other) == leader {
			return errors.New("none yet")
		}
		return nil
	})
	for i := range pollers(t) {
		s.checkInProgress(t, other, fmt.Sprintf("3.0.%d", i), leader)
	}
	if err := os.Rename(store+".away", store); err != nil {
		t.Fatal(err)
	}
	s.begin(leader)
	defer s.ready(t, leader)
	wait()
}
