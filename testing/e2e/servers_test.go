package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/ports"
)

// servers is a cluster of separate processes, one `loggia server` a region.
type servers struct {
	cluster
	t       *testing.T // the daemons run until it ends
	regions []string
	conf    map[string]string // region -> configuration file
	daemons map[string]*daemon
	program string // that begin starts
}

// port reserves a loopback address.
func port(t *testing.T) string {
	t.Helper()
	address, err := ports.Address()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// startServers starts a cluster of server processes. The first bootstraps it, and the others join with a token. store may
// override a region's store with a directory, or with YAML that starts with "- ".
func startServers(t *testing.T, regions []string, store map[string]string) *servers {
	t.Helper()
	return startServersWith(t, regions, store, "")
}

// startServersWith adds lines to every region's configuration.
func startServersWith(t *testing.T, regions []string, store map[string]string, more string) *servers {
	t.Helper()
	return startPreparedServers(t, regions, store, more, func(*servers, string) {})
}

// startPreparedServers calls prepare for each region, between writing its configuration and starting it.
func startPreparedServers(t *testing.T, regions []string, store map[string]string, more string,
	prepare func(s *servers, region string)) *servers {
	t.Helper()
	s := &servers{cluster: cluster{dir: t.TempDir(), vars: map[string]string{}}, t: t, regions: regions, program: loggia,
		conf: map[string]string{}, daemons: map[string]*daemon{}}
	for n, r := range regions {
		if err := os.MkdirAll(s.home(r), 0o700); err != nil {
			t.Fatal(err)
		}
		how := "bootstrap: true"
		if n > 0 {
			token := s.ok(t, "members", "join-token", "--region", r, "--seat", "voter")
			how = fmt.Sprintf("join: ['%s'], token: %s", strings.TrimPrefix(s.address(regions[0]), "https://"), token)
		}
		if store[r] == "" {
			store = with(store, r, s.store(r))
		}
		s.configure(t, r, how, store[r], more)
		prepare(s, r)
		s.begin(r)
		if n == 0 {
			s.awaitOperatorToken(t, r)
		}
		s.ready(t, r)
	}
	s.awaitVoters(t)
	return s
}

func with(m map[string]string, k, v string) map[string]string {
	out := map[string]string{k: v}
	for a, b := range m {
		out[a] = b
	}
	return out
}

func (s *servers) home(region string) string { return filepath.Join(s.dir, region) }

// store returns the directory of a region's default store.
func (s *servers) store(region string) string { return filepath.Join(s.home(region), "store") }

func (s *servers) configure(t *testing.T, region, how, store, more string) {
	t.Helper()
	listen := port(t)
	s.vars["LOGGIA_ADDRESS_"+strings.ToUpper(region)] = "https://" + listen
	s.conf[region] = filepath.Join(s.home(region), "loggia.yaml")
	if !strings.HasPrefix(store, "- ") {
		store = fmt.Sprintf("- {name: main, kind: filesystem, path: %s, reserve: 1MiB}", store)
	}
	text := fmt.Sprintf("data: %s\nregion: %s\nlisten: %s\ngossip: {listen: '%s'}\ncluster: {rtt: 10ms, %s}\nstores:\n%s\n",
		filepath.Join(s.home(region), "node"), region, listen, port(t), how, store) + more
	if !encryptionLine.MatchString(text) {
		text += "encryption: {key_file: " + s.keyFile(t, region) + "}\n"
	}
	if err := os.WriteFile(s.conf[region], []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

var encryptionLine = regexp.MustCompile(`(?m)^encryption:.*`)

// keyFile returns a region's key file, which is outside its data directory. The first call creates it.
func (s *servers) keyFile(t *testing.T, region string) string {
	t.Helper()
	file := filepath.Join(s.home(region), "encryption.key")
	if _, err := os.Stat(file); err != nil {
		saveText(t, file, newKeyLine())
	}
	return file
}

func newKeyLine() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key) + "\n"
}

// setEncryption replaces the section encryption of a region's configuration with the given keys.
func (s *servers) setEncryption(t *testing.T, region, keys string) {
	t.Helper()
	saveText(t, s.conf[region], encryptionLine.ReplaceAllLiteralString(loadText(t, s.conf[region]), "encryption: {"+keys+"}"))
}

// begin starts a region's daemon and does not wait.
func (s *servers) begin(region string) {
	s.t.Helper()
	s.daemons[region] = startProgram(s.t, s.program, filepath.Join(s.home(region), "log"), "server", "--config", s.conf[region])
}

// awaitOperatorToken waits for the operator token of a new cluster.
func (s *servers) awaitOperatorToken(t *testing.T, region string) {
	t.Helper()
	ca, token := filepath.Join(s.home(region), "node", "ca.crt"), []byte(nil)
	eventually(t, "the operator's token", func() (err error) {
		token, err = os.ReadFile(filepath.Join(s.home(region), "node", "admin.token"))
		return err
	})
	s.vars["LOGGIA_CACERT"], s.vars["LOGGIA_TOKEN"] = ca, strings.TrimSpace(string(token))
	s.user = user{environment(filepath.Join(s.dir, "state"), "LOGGIA_ADDRESS="+s.address(region), "LOGGIA_CACERT="+ca, "LOGGIA_TOKEN="+s.vars["LOGGIA_TOKEN"])}
}

// bootstrap makes the first owner, whose credentials Azure's clients log in with.
func (s *servers) bootstrap(t *testing.T) {
	t.Helper()
	for line := range strings.Lines(s.ok(t, "acl", "bootstrap")) {
		if name, value, ok := strings.Cut(strings.TrimSpace(strings.TrimPrefix(line, "export ")), "="); ok {
			s.vars[name] = strings.Trim(value, "'")
		}
	}
}

// ready waits until a region serves.
func (s *servers) ready(t *testing.T, region string) {
	t.Helper()
	eventually(t, "region "+region+" to be ready", func() error {
		if d := s.daemons[region]; !d.running() {
			b, _ := os.ReadFile(d.log)
			t.Fatalf("region %s ended: %v\n%s", region, d.err, b)
		}
		conn, err := net.DialTimeout("tcp", strings.TrimPrefix(s.address(region), "https://"), time.Second)
		if err != nil {
			return err
		}
		conn.Close()
		if _, err := os.Stat(s.vars["LOGGIA_CACERT"]); err != nil {
			return err
		}
		if a := s.sendRequest(t, "GET", s.address(region)+"/readyz", "", nil); a.status != 200 {
			return errors.New(a.body)
		}
		return nil
	})
}

// awaitVoters waits until every region is a voter. Of an even number, one stays a non-voter.
func (s *servers) awaitVoters(t *testing.T) {
	t.Helper()
	eventually(t, "every region to vote", func() error {
		voters := 0
		for _, p := range read[[]v1.RaftPeer](t, s.user, "operator", "raft", "list-peers") {
			if p.Voter {
				voters++
			}
		}
		if voters < len(s.regions)-1+len(s.regions)%2 {
			return fmt.Errorf("%d voters", voters)
		}
		return nil
	})
}

// leader returns the leader's region, as seen from another region.
func (s *servers) leader(t *testing.T, seenFrom string) string {
	t.Helper()
	region := ""
	eventually(t, "a leader", func() error {
		st := read[v1.Status](t, s.at(seenFrom), "status")
		for _, m := range st.Members {
			if m.ID == st.Leader {
				region = m.Region
				return nil
			}
		}
		return errors.New("none is known")
	})
	return region
}
