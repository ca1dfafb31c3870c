package architecture

import "strings"

// layers lists the top-level directories, outermost first. A package may import only from its own and lower layers.
var layers = [][]string{
	{"cmd"},        // commands and their workflows
	{"agent"},      // the daemon that installs versions on a host
	{"node"},       // wires all the parts together
	{"api"},        // HTTP APIs, which reach the node through interfaces
	{"web"},        // the embedded console
	{"cluster"},    // replicates commands without interpreting them
	{"fsm"},        // the replicated state machine
	{"transfer"},   // moves disk content between stores
	{"blobstore"},  // objects of one store
	{"gallery"},    // domain types and rules
	{"diskformat"}, // guest bytes of disk files
	{"internal"},   // general-purpose libraries
}

// owner restricts a library to a few directories.
type owner struct {
	library string
	dirs    []string
	reason  string
}

// owners lists libraries with the directories that may import them, including subdirectories.
var owners = []owner{
	{"github.com/hashicorp/raft", []string{"cluster/consensus"}, "its pitfalls are handled in one place"},
	{"github.com/hashicorp/raft-boltdb/v2", []string{"cluster/consensus"}, "it is used only behind our checking decorator"},
	{"go.etcd.io/bbolt", []string{"cluster/consensus"}, "it is the log's file, pinned with raft-boltdb"},
	{"github.com/hashicorp/memberlist", []string{"cluster/gossip"}, "gossip is only a hint, so no other package may base decisions on it"},
	{"github.com/minio/minio-go/v7", []string{"blobstore/s3"}, "its defaults (retries, checksums, unknown sizes) must be overridden in one place"},
	{"github.com/klauspost/compress", []string{"transfer/codec"}, "codecs have ids in our formats, and limits on output"},
	{"github.com/hashicorp/go-memdb", []string{"fsm/state"}, "rows belong to the state: they are read through its views"},
	{"github.com/fxamacker/cbor/v2", []string{"fsm"}, "one encoding of commands and snapshots, with one set of limits"},
	{"github.com/go-jose/go-jose/v4", []string{"node/auth/tokens"}, "a forged token grants operator access, so algorithms and keys are handled in one place"},
	{"github.com/hashicorp/vault/api", []string{"node/data/keyring"}, "only the keyring talks to key providers"},
	{"github.com/pires/go-proxyproto", []string{"cluster/port"}, "only the port sees a connection before TLS"},
	{"github.com/ProtonMail/go-crypto", []string{"internal/pgp"}, "one place decides which signatures count"},
	{"filippo.io/age", []string{"internal/agefile"}, "one place decides which keys are accepted, and keeps them out of errors"},
	{"golang.org/x/oauth2", []string{"api/login"}, "the client has one implementation of user login"},
	{"github.com/spf13/cobra", []string{"cmd/loggia/internal"}, "only the CLI handles flags"},
	{"github.com/spf13/pflag", []string{"cmd/loggia/internal"}, "only the CLI handles flags"},
	{"golang.org/x/term", []string{"cmd/loggia/internal", "internal/terminal"}, "only the CLI and its progress bars use the terminal"},
	{"go.yaml.in/yaml/v3", []string{"internal/strictyaml", "node/config", "cmd/loggia/internal"}, "files are read by strictyaml and printed by the command"},
}

// ban forbids imports in some directories. With deep, it also covers their dependencies within this module.
type ban struct {
	dirs     []string
	packages []string // including subpackages
	deep     bool
	reason   string
}

// impure lists the packages that deterministic code must not use.
var impure = []string{"net", "os", "syscall", "golang.org/x/sys", "math/rand", "crypto/rand", "github.com/google/uuid", "log"}

var bans = []ban{
	{[]string{"cmd/loggia/workflow"}, []string{"loggia/cmd/loggia/internal", "loggia/cmd/loggia/sdk"}, false, "workflows run without flags or a terminal, so that the commands and the Go package can both call them"},
	{[]string{"cmd/loggia/sdk"}, []string{"loggia/cmd/loggia/internal", "github.com/spf13"}, true, "the Go package calls workflows, and links no command line"},
	{[]string{"cmd/loggia/sdk"}, []string{"loggia/node", "loggia/cluster", "loggia/fsm"}, true, "a program that publishes or pulls does not link the server"},
	{[]string{"agent"}, []string{"loggia/node", "loggia/cluster", "loggia/fsm"}, false, "a host knows the cluster only through its API"},
	{[]string{"fsm"}, impure, true, "the same bytes at the same index give the same state: no network, disk, randomness or environment"},
	{[]string{"gallery"}, impure, true, "rules are pure: they run in apply"},
	{[]string{"fsm"}, []string{"loggia/transfer", "loggia/blobstore", "loggia/diskformat"}, true, "the machine knows names and digests of content, not content"},
	{[]string{"transfer"}, []string{"loggia/gallery"}, true, "transfers move content by digest, independently of names and owners"},
	{[]string{"blobstore"}, []string{"loggia/gallery", "loggia/diskformat"}, true, "a store holds objects by key and knows nothing of what they mean"},
	{[]string{"api"}, []string{"loggia/fsm", "loggia/cluster", "loggia/blobstore", "loggia/diskformat"}, false, "handlers decode, call one use case through an interface, and encode"},
	{[]string{"diskformat"}, []string{"net", "os/exec"}, true, "images are hostile: only our bounded parsers look at them"},
}

// tests lists the directories that are never shipped. Test helper packages such as storetest and servetest, which are
// next to the package that they support, are not shipped either.
var tests = []string{"testing", "scripts"}

// forTests reports whether a directory is never shipped.
func forTests(relPath string) bool {
	return in(relPath, tests) || strings.HasSuffix(relPath, "test")
}

// testOnly are other packages that shipped code never imports.
var testOnly = []string{"testing", "net/http/httptest", "github.com/google/go-cmp"}

// vagueNames are forbidden as names of packages and files.
var vagueNames = []string{"util", "utils", "common", "helper", "helpers", "misc"}

// reservedNames are forbidden as package names, because they are vague or clash with well-known packages.
var reservedNames = []string{"types", "errors", "testing"}
