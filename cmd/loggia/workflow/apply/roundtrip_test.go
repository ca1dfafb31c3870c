package apply

import (
	"encoding/pem"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"loggia/gallery"
	"loggia/internal/pgp"
	"loggia/internal/pgp/pgptest"
	"loggia/testing/harness/memservice"
	"loggia/testing/harness/rowfields"
)

// testJWKS holds the generator of P-256 as a public key.
const testJWKS = `{"keys":[{"crv":"P-256","kid":"1","kty":"EC","x":"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY",` +
	`"y":"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]}`

// newFurnishedCluster has what testdata/everything.yaml refers to, with ids of its own.
func newFurnishedCluster(t *testing.T) *cluster {
	c := newCluster(t)
	c.AddTenant("research")
	c.Must(c.Directory.CreateSubscription(c.Operator, gallery.Subscription{Name: "staging", Tenant: memservice.Tenant}))
	c.Must(c.Identity.CreateIssuer(c.Operator, gallery.Issuer{Name: "corp", URL: "https://login.example.org", ClientID: "loggia"}))
	return c
}

// everything returns an export with one of everything.
func everything(t *testing.T, c *cluster) string {
	text, err := os.ReadFile("testdata/everything.yaml")
	c.Must(nil, err)
	keyring, err := pgp.ParseKeyring([]byte(pgptest.NewKey(t).Public()))
	c.Must(nil, err)
	armored, err := keyring.Armor()
	c.Must(nil, err)
	blocks := map[string]string{"@KEYRING@": armored,
		"@CA@": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.server.Certificate().Raw}))}
	filled := regexp.MustCompile(` +@[A-Z]+@\n`).ReplaceAllStringFunc(string(text), func(line string) string {
		indent, _, _ := strings.Cut(line, "@")
		return regexp.MustCompile(`(?m)^(.)`).ReplaceAllString(blocks[strings.TrimSpace(line)], indent+"$1")
	})
	return strings.Replace(filled, "@JWKS@", testJWKS, 1)
}

func TestRoundTrip(t *testing.T) {
	first, second := newFurnishedCluster(t), newFurnishedCluster(t)
	file := everything(t, first)
	var outputs string
	for _, c := range first.apply(file, false).Changes {
		outputs += jsonText(c.Outputs)
	}
	feed, err := first.Client.Feed(t.Context(), "golden")
	first.Must(nil, err)
	contains(t, outputs, "loggia feed show golden", "!"+feed.Secret)
	exported := first.export()
	if diff := cmp.Diff(file, exported); diff != "" {
		t.Fatalf("the export differs from the file:\n%s", diff)
	}
	second.apply(exported, false)
	if diff := cmp.Diff(exported, second.export()); diff != "" {
		t.Errorf("the second cluster differs:\n%s", diff)
	}
	before := second.index()
	if second.apply(exported, true); second.index() != before {
		t.Errorf("a second apply made %d Raft entries", second.index()-before)
	}
	t.Run("every setting is exported or listed as left out", func(t *testing.T) { checkCoverage(t, second) })

	one := first.export("prod")
	contains(t, one, "  images/vault:", "  Cleaner:", "  bob:", "!partners", "!retired", "!  plain:", "!clusterAssignments")
	third := newFurnishedCluster(t)
	if third.apply(one, false); third.export("PROD") != one {
		t.Errorf("the export of one gallery differs:\n%s", cmp.Diff(one, third.export("prod")))
	}
}

// leftOutRows lists the tables that an export omits, by reason. docs/reference/gallery-file.md tells users the same.
var leftOutRows = map[string]string{
	"content and its state": "ImageVersion DeletedVersion Disk Replica Snapshot Signature Upload Repository Tombstone " +
		"FeedDigests BuildHistory Moderation Downloads HostStatus BootHint RevokedContent Rollout RolloutMember LeaseHistory " +
		"RolloutOutcome",
	"credentials": "AccessToken JoinToken SigningKey DownloadURL Host HostJoinToken",
	"settings of the cluster's operator": "Cluster Region Store Node Tenant Subscription Issuer Limit Distance Quota " +
		"PriceTable RegionAccess DiagnosticSetting",
	"history": "Request Operation Event ActivityHead ActivitySegment UsageRecord Deployment StagedDocument",
}

// leftOutFields lists the fields of the other tables that an export omits, by reason.
var leftOutFields = map[string]string{
	"credentials": "Principal.Secrets Principal.Keys Principal.LoginName Principal.LoginGroups Mirror.Principal Mirror.Groups Mirror.Token",
	"state": "Channel.Default Channel.Regional Channel.History Feed.Rotated Mirror.Status EncryptionSet.Fingerprint " +
		"EncryptionSet.Keys ResourceGroup.Deleting ResourceGroup.Operation ResourceGroup.DeletedBy Gallery.Wire Image.Provisional",
	"only ARM sets them, and apply keeps them": "Gallery.SoftDelete.GraceDays Lock.Owners ResourceGroup.ManagedBy " +
		"RoleAssignment.Description",
	"the cluster refuses them": "RoleAssignment.Condition RoleAssignment.ConditionVersion",
}

// checkCoverage requires that each field of each table has a value in a cluster that was made from an export.
func checkCoverage(t *testing.T, c *cluster) {
	v, sub := c.Machine.View(), memservice.Subscription
	prod := gallery.GalleryRef{Subscription: sub, Gallery: "prod"}
	tables := []any{v.Groups(sub), v.EncryptionSets(sub), v.Principals(memservice.Tenant), v.Roles(memservice.Tenant),
		v.AssignmentsUnder(gallery.RootScope), v.Galleries(sub), v.Artifacts(prod), v.AllChannels(), v.Mirrors(sub), v.Feeds(),
		v.Locks(sub.Scope(), true)}
	for _, p := range v.Principals(memservice.Tenant) {
		tables = append(tables, v.FederatedCredentials(p.ID))
	}
	values, exported := rowfields.Values{}, map[string]bool{}
	for _, rows := range tables {
		exported[values.Add(rows)] = true
	}
	leftOut := strings.Fields(strings.Join(slices.AppendSeq(slices.Collect(maps.Values(leftOutRows)), maps.Values(leftOutFields)), " "))
	for _, path := range slices.Sorted(maps.Keys(values)) {
		if len(values[path]) == 0 && !rowfields.Listed(path, leftOut) {
			t.Errorf("%s is lost: add it to File and testdata/everything.yaml, or to leftOutFields", path)
		}
	}
	for _, name := range rowTypes(t) {
		if !exported[name] && !slices.Contains(leftOut, name) {
			t.Errorf("the table of %s is lost: add it to File, or to leftOutRows", name)
		}
	}
}

// rowTypes returns the names in the constraint state.Row, which lists the types of all tables.
func rowTypes(t *testing.T) (names []string) {
	source, err := parser.ParseFile(token.NewFileSet(), "../../../../fsm/state/table.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(source) {
		if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == "Row" {
			for part := range ast.Preorder(spec.Type) {
				if name, ok := part.(*ast.Ident); ok && name.IsExported() {
					names = append(names, name.Name)
				}
			}
		}
	}
	if len(names) == 0 {
		t.Fatal("state.Row has moved")
	}
	return names
}

// TestRemovedFieldsReturnToDefaults removes every mutable field, and every resource that --prune deletes.
func TestRemovedFieldsReturnToDefaults(t *testing.T) {
	c := newFurnishedCluster(t)
	c.apply(strings.NewReplacer("locks:\n  all: {}\n", "", "    locks:\n      keep: {}\n", "").Replace(everything(t, c)), false)
	const bare = `
resourceGroups: {images: }
encryptionSets: {images/vault: }
principals: {alice@example.org: {kind: user}, retired: {disabled: false}, ci: }
roles: {Cleaner: {actions: ["*/read"]}}
galleries:
  partners:
  public:
  prod:
    resourceGroup: images
    applications: {agent: }
    images:
      debian: {channels: {stable: }}
      ubuntu: {mirror: {url: "https://images.example.org/u.img"}}
      windows: {osType: windows, osState: specialized, generation: v1, architecture: arm64, publisher: example, offer: server,
        sku: 2025, eula: Terms, privacyStatementUri: "https://example.org/privacy",
        purchasePlan: {name: plan, publisher: example, product: server}}
`
	contains(t, describe(c.apply(bare, true)), "tags.release: 1.10 -> (default)", "delete federated credential ci/main")
	got := c.export()
	for _, key := range strings.Fields(`tags key autoRotate displayName groups disabled description assignableScopes sharing
		maxStale softDelete softDeleteDays retention requiredKey requiredChannel keepReleased testing checksums member interval keyring endOfLife
		releaseNoteUri features allowUpdateImage recommended disallowedDiskTypes defaultRegions defaultEncryptionSet
		requireEncryption locks customActions feeds federatedCredentials`) {
		contains(t, got, "! "+key+":")
	}
	contains(t, got, "  plain:", "admins: [Contributor]", "clusterAssignments")
}
