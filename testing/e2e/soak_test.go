//go:build full && soak

package e2e

import (
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
)

var soakBuilds = flag.Int("builds", 240, "builds that TestSoak publishes after its warm-up")

const (
	soakRegions     = "a,b,c"
	soakVersions    = 4               // that retention keeps
	cachedManifests = 64              // the limit of the agent's cache, which the warm-up does not fill
	settleLimit     = 5 * time.Minute // retention runs once a minute
)

// soak is three nodes and an agent whose live data stays the same, while names and versions never repeat.
type soak struct {
	*servers
	profiler map[string]string // by region
	agent    *daemon
	disk     string
	build    int
}

// TestSoak compresses months of daily builds. Whatever a node or agent holds afterwards must fit what it held after the
// warm-up.
func TestSoak(t *testing.T) {
	s := startSoak(t)
	s.work(t, 2*len(soakChores))
	s.settle(t)
	before := s.sample(t)
	s.work(t, *soakBuilds)
	s.settle(t)
	// Idle connections and the last garbage take a while to go.
	var after map[figure]int64
	within(t, settleLimit, "flat figures", func() error {
		after = s.sample(t)
		return grown(before, after, *soakBuilds)
	})
	for _, f := range slices.SortedFunc(maps.Keys(after), func(a, b figure) int { return strings.Compare(a.String(), b.String()) }) {
		t.Logf("%-28s %10d -> %d", f, before[f], after[f])
	}
	for _, region := range s.regions {
		s.ok(t, "verify", "--region", region)
		for line := range strings.Lines(loadText(t, s.daemons[region].log)) {
			if strings.Contains(line, "level=ERROR") {
				t.Errorf("region %s logged: %s", region, line)
			}
		}
	}
}

func startSoak(t *testing.T) *soak {
	s := &soak{profiler: map[string]string{}}
	const schedules = "collection: {period: 20s, grace: 2s}\nchecks: {quick: 1m, period: 5m}\n"
	s.servers = startPreparedServers(t, strings.Split(soakRegions, ","), nil, schedules, func(all *servers, region string) {
		s.profiler[region] = port(t)
		more := fmt.Sprintf("debug: {listen: '%s'}\n", s.profiler[region])
		saveText(t, all.conf[region], loadText(t, all.conf[region])+more)
	})
	s.disk = filepath.Join(s.dir, "disk")
	s.release(t, s.user)
	s.ok(t, "retention", "set", "g/i", "--max-versions", strconv.Itoa(soakVersions))
	s.agent = start(t, filepath.Join(s.dir, "host.log"), "agent", "--config", s.hostFile(t, s.dir, "host"))
	return s
}

func (s *soak) version() string { return fmt.Sprintf("1.%d.0", s.build) }

func (s *soak) release(t *testing.T, u user) {
	s.build++
	image(t, s.disk, 1, uint64(s.build))
	u.ok(t, "publish", s.disk, "g/i/"+s.version(), "--regions", soakRegions)
	u.ok(t, "channel", "set", "g/i/stable", s.version())
}

// soakChores each create something and remove it again. {n} is a new number, and {disk} the file of the last build.
var soakChores = [][]string{
	{"publish {disk} g{n}/i/1.0.0 --regions " + soakRegions, "feed create f{n} --gallery g{n}", "gallery delete g{n} --recursive"},
	{"acl principal create p{n}", "acl role assign Reader p{n} --scope g", "token create t{n} --principal p{n}",
		"acl principal delete p{n}"},
	{"encryption-set create k{n}", "publish {disk} e{n}/i/1.0.0 --encryption-set k{n} --regions " + soakRegions,
		"gallery delete e{n} --recursive", "encryption-set delete k{n}"},
	{"host add h{n} --scope g/i", "host delete h{n}", "token create t{n} --ttl 1h", "token delete t{n}"},
	{"resource-group create r{n}", "upload {disk} --name s{n} -g r{n}", "resource-group delete r{n} --recursive"},
	{"channel set g/i/c{n} latest", "pull g/i/c{n} -o {disk}.pulled", "verify {disk}.pulled g/i/c{n}", "channel delete g/i/c{n}"},
}

// work publishes builds, each with one chore. Every chore runs through every node in turn.
func (s *soak) work(t *testing.T, builds int) {
	for range builds {
		u := s.at(s.regions[(s.build+s.build/len(soakChores))%len(s.regions)])
		s.release(t, u)
		fill := strings.NewReplacer("{n}", strconv.Itoa(s.build), "{disk}", s.disk)
		for _, line := range soakChores[s.build%len(soakChores)] {
			u.ok(t, strings.Fields(fill.Replace(line))...)
		}
	}
}

// settle waits until the host, retention and garbage collection have caught up, and the cluster reports no problem.
func (s *soak) settle(t *testing.T) {
	s.ok(t, "wait", "g/i/stable", "--hosts", "--version", s.version())
	within(t, settleLimit, "retention", func() error {
		versions := read[v1.Retention](t, s.user, "retention", "show", "g/i").Versions
		due := func(d v1.RetentionDecision) bool { return d.Action != "keep" }
		if len(versions) > 2*soakVersions || slices.ContainsFunc(versions, due) { // it also spares rollback targets
			return fmt.Errorf("%+v", versions)
		}
		return nil
	})
	within(t, settleLimit, "one repository in each region", func() error {
		for _, region := range s.regions {
			s.ok(t, "operator", "gc", "--region", region, "--purge")
		}
		if all := read[v1.Collections](t, s.user, "operator", "gc", "status"); len(all.Value) != len(s.regions) {
			return fmt.Errorf("%+v", all.Value)
		}
		return nil
	})
	within(t, settleLimit, "no problems", func() error {
		if problems := read[v1.Status](t, s.user, "status").Problems; len(problems) > 0 {
			return fmt.Errorf("%+v", problems)
		}
		return nil
	})
}

// figure is one measurement of a node, the agent or the cluster.
type figure struct{ of, name string }

func (f figure) String() string { return f.of + " " + f.name }

// perBuild is the growth that is by design: the state keeps requests for a day, uploads for 7 days and events for 90.
var perBuild = map[string]int64{"heap bytes": 48 << 10, "backup bytes": 12 << 10}

// grown names the figures that exceed their earlier value by more than half, plus a few and what perBuild allows.
func grown(before, after map[figure]int64, builds int) error {
	var faults []string
	for f, now := range after {
		if now > before[f]*3/2+10+perBuild[f.name]*int64(builds) {
			faults = append(faults, fmt.Sprintf("%s rose from %d to %d", f, before[f], now))
		}
	}
	if len(faults) > 0 {
		return fmt.Errorf("%s", strings.Join(faults, "; "))
	}
	return nil
}

func (s *soak) sample(t *testing.T) map[figure]int64 {
	openFiles := func(d *daemon) int64 { return countEntries(t, fmt.Sprintf("/proc/%d/fd", d.cmd.Process.Pid)) }
	backup := filepath.Join(t.TempDir(), "backup")
	s.ok(t, "operator", "backup", backup)
	host := filepath.Join(s.dir, "host")
	manifests := countEntries(t, filepath.Join(host, "state", "manifests"))
	out := map[figure]int64{
		{"cluster", "backup bytes"}: int64(len(loadText(t, backup))),
		{"agent", "open files"}:     openFiles(s.agent),
		{"agent", "files"}:          countEntries(t, host) - min(manifests, cachedManifests),
	}
	for _, region := range s.regions {
		s.profile(t, region, "heap?gc=1&debug=1", `HeapAlloc = (\d+)`) // buffer pools take two collections to drain
		out[figure{region, "heap bytes"}] = s.profile(t, region, "heap?gc=1&debug=1", `HeapAlloc = (\d+)`)
		out[figure{region, "goroutines"}] = s.profile(t, region, "goroutine?debug=1", `total (\d+)`)
		out[figure{region, "open files"}] = openFiles(s.daemons[region])
		out[figure{region, "cache entries"}] = countEntries(t, filepath.Join(s.home(region), "node", "cache"))
		out[figure{region, "store entries"}] = countEntries(t, s.store(region))
		_, out[figure{region, "store bytes"}] = objects(t, s.store(region))
		metrics := s.sendRequest(t, "GET", s.address(region)+"/metrics", s.vars["LOGGIA_TOKEN"], nil)
		if metrics.status != http.StatusOK {
			t.Fatalf("metrics of %s: %d %s", region, metrics.status, metrics.body)
		}
		out[figure{region, "metric lines"}] = int64(strings.Count(metrics.body, "\n"))
	}
	return out
}

// profile returns the number that pattern captures in a node's profile.
func (s *soak) profile(t *testing.T, region, name, pattern string) int64 {
	response, err := http.Get("http://" + s.profiler[region] + "/debug/pprof/" + name)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if err != nil || match == nil {
		t.Fatalf("profile %s of %s lacks %s: %v", name, region, pattern, err)
	}
	n, _ := strconv.ParseInt(string(match[1]), 10, 64) // only digits
	return n
}

// countEntries counts the files and directories below dir. They may vanish meanwhile, but dir must exist.
func countEntries(t *testing.T, dir string) (n int64) {
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if path == dir {
			return err
		}
		n++
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
