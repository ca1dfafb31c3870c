package apply

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"loggia/gallery"
)

func TestLoadNamesTheBrokenRule(t *testing.T) {
	app := func(actions string) string { return prod("applications: {agent: {customActions: [" + actions + "]}}") }
	credential := func(keys string) string {
		return "principals: {ci: {federatedCredentials: {main: {issuer: 'https://ci.example.org', " + keys + "}}}}"
	}
	for file, want := range map[string]string{
		app("{name: a, script: x}, {name: A, script: y}"):           "action 2 needs a script and a name of its own",
		app("{name: a, script: x, parameters: [{required: true}]}"): "parameter 1 needs a name",
		debian("featuresStartAt: {A: 1.0.0}"):                       `"A" is not among the features`,
		prod("assignments: {ci: ['']}"):                             "must not be empty",
		"principals: {00000000-0000-0000-0000-000000000001: }":      "must not be an id",
		"principals: {bob: {kind: User, issuer: corp}}":             "issuer and subject must be given together",
		"principals: {ci: {displayName: Builder}}":                  "allowed only for a user without an issuer",
		"principals: {a: {kind: Group, groups: [A]}}":               "not the principal itself",
		credential("subject: 'repo:*'"):                             "without wildcards",
		credential("subject: s, caCert: 'PRIVATE KEY hush'"):        "caCert",
	} {
		_, err := Load([]string{"-"}, strings.NewReader(file))
		contains(t, fmt.Sprint(err), want, "!hush")
	}
	_, err := Load([]string{t.TempDir()}, nil)
	contains(t, fmt.Sprint(err), "contains no .yaml or .yml files")
}

func TestLoadShortensALongListOfProblems(t *testing.T) {
	file := "galleries:\n"
	for i := range 200 {
		file += fmt.Sprintf("  bad-%03d:\n", i)
	}
	_, err := Load([]string{"-"}, strings.NewReader(file))
	contains(t, fmt.Sprint(err), "bad-000", "and more", "!bad-199")
}

func TestExportRefusesAnEmptySelection(t *testing.T) {
	c := newCluster(t)
	c.apply(prod("")+"resourceGroups: {empty: }", false)
	for _, selection := range []Selection{{Galleries: []string{"prod", "missing"}}, {ResourceGroup: "empty"}} {
		if _, err := Export(t.Context(), c.Options, selection); !errors.Is(err, gallery.ErrNotFound) {
			t.Errorf("%+v: got %v, want %v", selection, err, gallery.ErrNotFound)
		}
	}
}

func TestPlanWarnsOfWideFeedsAndUselessActions(t *testing.T) {
	c := newCluster(t)
	c.apply(prod("images: {debian: }, feeds: {f: {images: [debian]}}"), false)
	p := c.plan(prod("images: {debian: }, feeds: {f: }")+"roles: {r: {actions: [Microsoft.Compute/galleries/raed]}}", true)
	contains(t, describe(p), "it will serve all images of the gallery", `"Microsoft.Compute/galleries/raed" matches nothing`)
}

func TestPlanRefusesAMalformedScope(t *testing.T) {
	newCluster(t).refuses("roles: {r: {actions: ['*'], assignableScopes: [a/b/c]}}", false, `"a/b/c" must be GALLERY[/IMAGE]`)
}

func TestPruneKeepsAnImageThatGotAVersionAfterThePlan(t *testing.T) {
	c := newCluster(t)
	c.apply(prod("images: {debian: , ubuntu: }"), false)
	p := c.plan(prod("images: {ubuntu: }"), true)
	contains(t, describe(p), "delete image prod/debian")
	c.publish("1.0.0")
	if err := p.Execute(t.Context()); err == nil {
		t.Error("the outdated plan was executed")
	}
	c.Must(c.Client.Version(t.Context(), "prod", "debian", "1.0.0", ""))
}

// A template with an unset variable leaves a key without a value, or with an empty one.
func TestEmptyValuesGrantNothing(t *testing.T) {
	credential := "principals: {ci: {federatedCredentials: {main: {issuer: 'https://ci.example.org', subject: s, %s}}}}"
	mirror := debian("mirror: {url: 'https://example.org/a.raw', %s}")
	for key, form := range map[string]string{
		"audience": credential, "caCert": credential, "jwks": credential, "keyring": mirror, "checksums": mirror,
		"notActions":           "roles: {r: {actions: ['*'], %s}}",
		"notDataActions":       "roles: {r: {actions: ['*'], morePermissions: [{<<: {%s}}]}}",
		"requiredKey":          debian("channels: {stable: {%s}}"),
		"requiredChannel":      debian("channels: {stable: {%s}}"),
		"defaultEncryptionSet": debian("%s"),
		"subscription":         "{%s, assignments: {ci: [Owner]}}",
	} {
		for _, value := range []string{"", "''", "' '"} {
			_, err := Load([]string{"-"}, strings.NewReader(fmt.Sprintf(form, key+": "+value)))
			contains(t, fmt.Sprint(err), key+": is empty")
		}
	}
	for _, file := range []string{
		"roles: {r: {actions: ['*'], notActions: [a/read, null]}}",
		"resourceGroups: {'': {assignments: {ci: [Owner]}}}",
		"encryptionSets: {'': {assignments: {ci: [Owner]}}}",
		"galleries: {'': {assignments: {ci: [Owner]}}}",
		prod("images: {'': {assignments: {ci: [Owner]}}}"),
		prod("feeds: {f: {images: [null]}}"),
	} {
		if _, err := Load([]string{"-"}, strings.NewReader(file)); err == nil {
			t.Errorf("accepted: %s", file)
		}
	}
	d, err := Load([]string{"-"}, strings.NewReader("{subscription: '', galleries: {prod: }}"))
	if err != nil {
		t.Fatal(err)
	}
	contains(t, fmt.Sprint(d.warnings), "subscription: is empty")

	c := newCluster(t)
	for _, scope := range []string{"''", "'subscription:'", "'resourceGroup:'", "prod/"} {
		c.refuses("roles: {r: {actions: ['*'], assignableScopes: ["+scope+"]}}", false, "assignableScopes")
	}
}
