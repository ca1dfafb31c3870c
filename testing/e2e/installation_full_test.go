//go:build full

package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// installation is what a reader of the guide has: three regions, scheduled backups, the first owner's variables, a second
// tenant and a mirror. The manual's HAProxy is in front of east, and the host berlin-1 knows no other address.
// The tests of the runbooks start from it. The embedded user is for their own checks.
type installation struct {
	*servers
	shell           user   // the operator's, with what the manual's commands have exported
	work            string // its working directory
	createMirror    string // the guide's commands
	agent, balancer *daemon
	balancerAddress string
	disks           map[string]string // by version
}

// installByGuide takes the binary of the nodes, the agent and the operator.
func installByGuide(t *testing.T, program string) *installation {
	in := &installation{shell: user{environment(t.TempDir(), "LOGGIA_RETRY_TIMEOUT=")}, work: t.TempDir(), balancerAddress: port(t),
		disks: map[string]string{}}
	in.servers = &servers{cluster: cluster{dir: t.TempDir(), vars: map[string]string{}}, t: t, program: program,
		regions: []string{"west", "east", "south"}, conf: map[string]string{}, daemons: map[string]*daemon{}}
	guide, access := readManualPage(t, "guide/03-installation.md"), readManualPage(t, "guide/14-access.md")
	in.installNodes(guide)
	in.on("west", guide.take("backups:", "-o loggia -g loggia", ""))
	in.on("west", access.take("acl bootstrap")+access.take("tenant create"))
	for _, name := range []string{"LOGGIA_TENANT", "LOGGIA_SUBSCRIPTION", "LOGGIA_CLIENT_ID", "LOGGIA_CLIENT_SECRET"} {
		if in.vars[name] = in.shell.value(name); in.vars[name] == "" {
			t.Fatalf("the guide's shell lacks %s", name)
		}
	}
	in.on("west", guide.take("loggia publish", "debian.qcow2", in.newDisk("golden/debian/1.0.0")))
	in.installMirror()

	in.addSettings("east", readManualPage(t, "operations/scaling.md").take("trusted_proxies:", "192.0.2.1]", "127.0.0.1]"))
	in.on("west", "loggia operator ca export > first.crt")
	in.reloadBalancer("first.crt")
	in.on("west", readManualPage(t, "guide/06-hosts.md").take("agent join", "1.0.1", "1.0.0",
		"> token", "--agent-address https://"+in.balancerAddress+" > token"))
	in.agent = startProgram(t, program, in.file("agent.log"), "agent", "--config", in.file("host.yaml"))
	in.on("west", guide.take("--hosts"))
	return in
}

func (in *installation) installNodes(guide *manualPage) {
	for _, region := range in.regions {
		in.vars["LOGGIA_ADDRESS_"+strings.ToUpper(region)] = "https://" + port(in.t)
		in.conf[region] = filepath.Join(in.home(region), "loggia.yaml")
		_, gossip, _ := net.SplitHostPort(port(in.t))
		init := "loggia init --config /etc/loggia/loggia.yaml --data /var/lib/loggia --store-path /var/lib/loggia-store --gossip-port " + gossip
		if region == "west" {
			in.on(region, guide.take("init --region west", "loggia init", init))
			in.awaitOperatorToken(in.t, region)
			continue
		}
		in.on("west", guide.take("> east.token", "east", region))
		in.on(region, guide.take("--join", "loggia init", init, "east", region,
			"192.0.2.20", in.hostPort(region), "192.0.2.10", in.hostPort("west")))
	}
	in.awaitVoters(in.t)
}

func (in *installation) installMirror() {
	const vendor = "https://cloud-images.ubuntu.com"
	guide := readManualPage(in.t, "guide/16-imports-and-mirrors.md")
	local, _ := withLocalVendor(in.t, vendor)
	for _, region := range in.regions {
		in.addSettings(region, guide.take("imports:", vendor, local)+"  networks: [127.0.0.1/32]\n")
	}
	in.createMirror = guide.take("vendor=", vendor, local, "loggia import", "#") + guide.take("mirror create", "loggia mirror delete", "#")
	in.on("west", in.createMirror)
}

func (in *installation) file(name string) string { return filepath.Join(in.work, name) }

func (in *installation) hostPort(region string) string {
	return strings.TrimPrefix(in.address(region), "https://")
}

var systemctlLine = regexp.MustCompile(`(?m)^systemctl .*\n`)

// on runs commands of the manual in the operator's shell, with the paths and the address of a region's machine.
// It stands in for systemd, and returns the output without the shell's trace.
func (in *installation) on(region, commands string) (output string) {
	in.t.Helper()
	home := in.home(region)
	commands = strings.NewReplacer("/var/lib/loggia-store", in.store(region), "/srv/loggia-store", in.store(region),
		"/var/lib/loggia", in.dataDir(region), "/var/lib/", home+"/", "/etc/loggia", home, "/etc/", home+"/", "/srv/", home+"/",
		"--config loggia.yaml", "--config "+in.conf[region], "/backup/", in.work+"/",
		"192.0.2.10:7443", in.hostPort(region), "192.0.2.10", in.hostPort(region)).Replace(commands)
	services := systemctlLine.FindAllString(commands, -1)
	for i, script := range systemctlLine.Split(commands, -1) {
		output += runScript(in.t, in.shell, in.work, "PATH='"+filepath.Dir(in.program)+"':$PATH\n"+script+"\nenv > .env")
		in.keepVariables()
		if i < len(services) && services[i] != "systemctl daemon-reload\n" {
			in.restart(region)
		}
	}
	return regexp.MustCompile(`(?m)^\++ .*\n`).ReplaceAllString(output, "")
}

func (in *installation) keepVariables() {
	in.shell.env = slices.DeleteFunc(in.shell.with().env, func(v string) bool { return strings.HasPrefix(v, "LOGGIA_") })
	in.shell = in.shell.with(regexp.MustCompile(`(?m)^LOGGIA_.*`).FindAllString(loadText(in.t, in.file(".env")), -1)...)
}

// restart starts a node as its systemd unit does, and waits until it is ready.
func (in *installation) restart(region string) {
	in.t.Helper()
	if d := in.daemons[region]; d != nil && d.running() {
		d.stop(in.t)
	}
	variables, _ := os.ReadFile(filepath.Join(in.home(region), "loggia.env")) // the file is optional
	in.daemons[region] = startProgram(in.t, "env", filepath.Join(in.home(region), "log"),
		append(strings.Fields(string(variables)), in.program, "server", "--config", in.conf[region])...)
	if in.vars["LOGGIA_CACERT"] == "" {
		in.awaitOperatorToken(in.t, region)
	}
	in.ready(in.t, region)
}

// addSettings appends to a node's configuration, and waits for the reload.
func (in *installation) addSettings(region, settings string) {
	reloads := func() int { return strings.Count(loadText(in.t, in.daemons[region].log), "reloaded") }
	before := reloads()
	writeIn(in.t, in.home(region), "loggia.yaml", loadText(in.t, in.conf[region])+settings)
	in.daemons[region].signal(in.t, syscall.SIGHUP)
	eventually(in.t, region+" to reload", func() error {
		if reloads() == before {
			return errors.New("its log does not say so")
		}
		return nil
	})
}

// rejoin starts east and south, whose data directories are empty. The page has the commands that create a join token.
func (in *installation) rejoin(from *manualPage) {
	for _, region := range in.regions[1:] {
		in.on("west", from.take("> east.token", "east", region))
		token := "token: " + strings.TrimSpace(loadText(in.t, in.file(region+".token")))
		settings := regexp.MustCompile(`token: .*`).ReplaceAllLiteralString(loadText(in.t, in.conf[region]), token)
		writeIn(in.t, in.home(region), "loggia.yaml", settings)
		in.restart(region)
	}
	in.awaitVoters(in.t)
}

// reloadBalancer restarts HAProxy with a CA file of the working directory.
func (in *installation) reloadBalancer(ca string) {
	if in.balancer != nil {
		in.balancer.kill(in.t)
	}
	settings := readManualPage(in.t, "operations/scaling.md").take("send-proxy-v2", "192.0.2.1:443", in.balancerAddress,
		"/etc/loggia/ca.crt", in.file(ca), "192.0.2.11:7443", in.hostPort("east"), "server node2", "#", "server node3", "#")
	balancer := startProgram(in.t, findProxy(in.t, "haproxy"), in.file("haproxy.log"), "-db", "-n", "100",
		"-f", writeIn(in.t, in.work, "haproxy.cfg", settings))
	in.t.Cleanup(func() { balancer.kill(in.t) }) // it does not exit with 0 after SIGTERM
	in.balancer = balancer
	in.balanced().ok(in.t, "members")
}

// balanced is an operator who knows only the balancer.
func (in *installation) balanced() user {
	return in.with("LOGGIA_ADDRESS=https://"+in.balancerAddress, "LOGGIA_RETRY_TIMEOUT=")
}

func (in *installation) newDisk(version string) string {
	in.disks[version] = image(in.t, in.file(fmt.Sprint("disk", len(in.disks))), 2, uint64(len(in.disks)+2))
	return in.disks[version]
}

// release publishes through the balancer, and waits until the host has the version.
func (in *installation) release(number string, flags ...string) {
	in.t.Helper()
	version := "golden/debian/" + number
	in.balanced().ok(in.t, append([]string{"publish", in.newDisk(version), version, "--regions", "west,east,south"}, flags...)...)
	in.balanced().ok(in.t, "channel", "set", "golden/debian/stable", number)
	in.awaitHost(number)
}

func (in *installation) awaitHost(number string) {
	in.t.Helper()
	in.balanced().ok(in.t, "wait", "golden/debian/stable", "--hosts", "--version", number)
	awaitContent(in.t, in.file("images/debian-stable.raw"), in.disks["golden/debian/"+number])
}

// checkHealthy is the end of each runbook: the mirror works, each region serves each version, and doctor passes.
func (in *installation) checkHealthy() {
	in.t.Helper()
	in.on("west", "loggia mirror sync golden/ubuntu")
	for version, disk := range in.disks {
		for _, region := range in.regions {
			pulled := filepath.Join(in.t.TempDir(), "pulled")
			in.at(region).ok(in.t, "pull", version, "-o", pulled)
			same(in.t, pulled, disk)
		}
	}
	in.awaitSuccess("doctor")
}

// awaitSuccess repeats a command in the operator's shell, at most once a second.
func (in *installation) awaitSuccess(args ...string) {
	in.t.Helper()
	pace := time.Tick(time.Second)
	eventually(in.t, strings.Join(args, " "), func() error {
		if r := in.shell.run(in.t, args...); r.code != 0 {
			<-pace
			return errors.New(r.out + r.err)
		}
		return nil
	})
}
