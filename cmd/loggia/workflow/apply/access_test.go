package apply

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"loggia/api/respond"
	"loggia/testing/harness/memservice"
)

const credential = "{issuer: 'https://ci.example.org', subject: %s}"

func TestPruneOutsideGalleries(t *testing.T) {
	c := newCluster(t)
	c.apply(`principals: {bob: , eve: , admin: }
assignments: {bob: [Owner], eve: [Owner], admin: [Owner]}
clusterAssignments: {bob: [Reader], admin: [Reader]}
resourceGroups: {mine: {assignments: {bob: [Contributor], admin: [Reader]}}}
encryptionSets: {k: {assignments: {bob: [Reader]}}}`, false)
	const bob = "principals: {bob: }\n"
	for file, want := range map[string]string{
		bob + "resourceGroups: {mine: }\nencryptionSets: {k: }": "",
		bob + "assignments: {bob: [Reader]}":                    "Owner for bob on the subscription",
		bob + "assignments: {}":                                 "Owner for bob on the subscription",
		bob + "assignments:":                                    "Owner for bob on the subscription",
		bob + "clusterAssignments: {}":                          "Reader for bob on the cluster",
		bob + "resourceGroups: {Mine: {assignments: {}}}":       "Contributor for bob on resource group mine",
		bob + "encryptionSets: {default/k: {assignments: }}":    "Reader for bob on encryption set k",
		"assignments: {EVE: []}":                                "Owner for eve on the subscription",
	} {
		var deleted []string
		for _, change := range c.plan(file, true).Changes {
			if change.Action == Delete {
				deleted = append(deleted, change.Name)
			}
		}
		if got := strings.Join(deleted, ", "); got != want {
			t.Errorf("%s\ndeletes %q, want %q", file, got, want)
		}
		contains(t, describe(c.plan(file, false)), "!delete")
	}
	c.apply(bob+"assignments: {}\nclusterAssignments: {}", true)
	contains(t, c.export(), "!bob: [Owner]", "eve: [Owner]", "clusterAssignments:\n  admin: [Reader]\n")
}

func TestPruneEndsCredentialsExceptTheCallers(t *testing.T) {
	c := newCluster(t)
	me := c.connect(c.As("", "Owner", "/"), "")
	login := func(subject string) string { return fmt.Sprintf(credential, subject) }
	me.apply(`principals:
  ci: {federatedCredentials: {main: `+login("main")+`, old: `+login("old")+`}}
  other: {federatedCredentials: {theirs: `+login("theirs")+`}}
  Owner: {groups: [admins], federatedCredentials: {mine: `+login("mine")+`}}
  admins: {kind: Group}
assignments: {admins: [Contributor], Owner: [Reader]}`, false)

	file := "principals: {ci: {federatedCredentials: {main: " + login("main") + "}}, Owner: {groups: [admins]}, admins: {kind: Group}}\n" +
		"assignments: {}\nclusterAssignments: {}"
	contains(t, describe(me.plan(file, false)), "!delete")
	contains(t, describe(me.apply(file, true)), "delete federated credential ci/old", "!delete assignment", "because it is yours")
	contains(t, c.export(), "!old", "main:", "theirs:", "mine:", "admins: [Contributor]", "Owner: [Reader]", "Owner: [Owner]")
}

func TestPruneWithoutTheRightToListPrincipals(t *testing.T) {
	c := newCluster(t)
	c.apply("principals: {bob: , admin: }\nassignments: {bob: [Owner], admin: [Owner]}\n"+prod(""), false)
	owner := c.connect(c.As("", "Owner", memservice.Subscription.Scope()), "")
	owner.apply("assignments: {bob: [Reader]}", true)
	contains(t, c.export(), "bob: [Reader]", "admin: [Owner]")
	owner.refuses("clusterAssignments: {bob: []}", true, "you may not read the roles on the cluster")
}

func TestManyAssignments(t *testing.T) {
	c := newCluster(t)
	file := func(roles string) string {
		var principals, images, assignments []string
		for i := range 15 {
			principals = append(principals, fmt.Sprintf("team%d: {kind: Group}", i))
			assignments = append(assignments, fmt.Sprintf("team%d: [%s]", i, roles))
		}
		for i := range 15 {
			images = append(images, fmt.Sprintf("i%d: {assignments: {%s}}", i, strings.Join(assignments, ", ")))
		}
		return "principals: {" + strings.Join(principals, ", ") + "}\n" + prod("images: {"+strings.Join(images, ", ")+"}")
	}
	c.apply(file("Reader"), false)
	if n := strings.Count(c.export(), "[Reader]"); n != 225 {
		t.Errorf("the export has %d of 225 assignments", n)
	}

	c.intercept = func(w http.ResponseWriter, r *http.Request) bool { // an unsorted page, as release 0.11.0 sends it
		if !strings.HasSuffix(r.URL.Path, "/roleAssignments") {
			return false
		}
		rows := slices.Repeat([]json.RawMessage{[]byte(`{"name":"b"}`), []byte(`{"name":"a"}`)}, armPageSize/2)
		respond.JSON(w, http.StatusOK, map[string]any{"value": rows})
		return true
	}
	c.refuses(file(""), true, "cannot list 200 or more role assignments")
	c.intercept = nil

	c.apply(file(""), true)
	if left := c.Machine.View().AssignmentsUnder(memservice.Subscription.Scope()); len(left) > 0 {
		t.Errorf("%d assignments are left", len(left))
	}
}

func TestRemovedProtectionsAreNamed(t *testing.T) {
	c := newCluster(t)
	role := func(keys string) string { return "roles: {r: {" + keys + "}}" }
	const limited = "{actions: ['Microsoft.Compute/*'], notActions: ['*/delete']}"
	for _, test := range [][3]string{ // before, after, the keys
		{prod("softDelete: true"), prod("description: edited"), "softDelete"},
		{prod("maxStale: 1h"), prod("maxStale: 2h"), "maxStale"},
		{prod("maxStale: 1h"), prod("maxStale: 1m"), ""},
		{prod("locks: {l: {level: ReadOnly}}"), prod("locks: {l: }"), "level"},
		{debian("allowUpdateImage: true, features: {SecurityType: TrustedLaunch}"), debian("allowUpdateImage: true"), "features"},
		{role("actions: ['*/read'], morePermissions: [" + limited + "]"), role("actions: ['Microsoft.Compute/*']"), "notActions"},
		{role("actions: ['*/read'], morePermissions: [" + limited + "]"), role("actions: ['*/read', '*/write']"), ""},
		{role("actions: ['*'], notActions: [Microsoft.Compute/galleries/delete]"), role("actions: ['*'], notActions: ['*/delete']"), ""},
		{"principals: {ci: {disabled: true}}", "principals: {ci: {disabled: false}}", ""},
	} {
		c.apply(test[0], true)
		var got []string
		for _, change := range c.plan(test[1], false).Changes {
			got = append(got, change.RemovesProtections...)
		}
		if strings.Join(got, ", ") != test[2] {
			t.Errorf("from %s to %s: got %q, want %q", test[0], test[1], got, test[2])
		}
		c.unlock()
	}
}

func TestMisspelledExceptions(t *testing.T) {
	c := newCluster(t)
	const typo = "Microsoft.Compute/galleries/image/versions/delete"
	c.refuses("roles: {r: {actions: ['*'], notActions: [galleries/delete]}}", false, "notActions", "has no provider")
	c.refuses("roles: {r: {actions: ['*'], notDataActions: ["+typo+"]}}", false, "matches no action")
	c.refuses("roles: {r: {actions: ['*'], morePermissions: [{actions: ['*'], notActions: ["+typo+"]}]}}", false, "matches no action")
	c.apply("roles: {r: {actions: ['*'], notActions: [Microsoft.Network/virtualNetworks/delete]}}", false)

	var stored armRole
	stored.Properties.RoleName = "typo"
	stored.Properties.Permissions = []Permission{{Actions: []string{"*"}, NotActions: []string{typo}}}
	stored.Properties.AssignableScopes = []string{memservice.Subscription.Scope()}
	request := rolesAPI.at(memservice.Subscription.Scope() + rolesPath + "/" + placeholderID)
	request.Method, request.Body = http.MethodPut, stored
	c.Must(c.Client.ARM(t.Context(), request, nil))
	contains(t, c.export(), "# correct role typo before you apply this file")
	corrected := c.apply(strings.ReplaceAll(c.export(), "/image/", "/images/"), false)
	contains(t, describe(corrected), "update role typo", "!no longer excludes")
}

func TestLengthsAreCheckedBeforeContent(t *testing.T) {
	many := func(format string, count int) string {
		items := make([]string, count)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return strings.Join(items, ", ")
	}
	for _, test := range [][2]string{
		{debian("defaultRegions: [" + many("r%d=0", 101) + "]"), "at most 100"},
		{debian("features: {" + many("f%d: x", 33) + "}"), "at most 32"},
		{debian("channels: {" + many("-%d: {}", 33) + "}"), "prod/debian can have at most 32 channels"},
		{prod("locks: {" + many("l%d: {level: x}", 21) + "}"), "at most 20 locks"},
		{prod("feeds: {f: {images: [" + many("-%d", 101) + "]}}"), "at most 100"},
		{prod("applications: {a: {customActions: [" + many("{name: a%d}", 33) + "]}}"), "at most 32"},
		{"roles: {r: {actions: [" + many("/%d", 101) + "]}}", "at most 100"},
		{"roles: {r: {actions: ['*'], assignableScopes: [" + many("g%d", 65) + "]}}", "at most 64"},
		{"principals: {ci: {federatedCredentials: {" + many("c%d: {}", 21) + "}}}", "at most 20 federated credentials"},
		{"assignments: {ci: [" + many("r%d", 4001) + "]}", "at most 4000 assignments"},
	} {
		_, err := Load([]string{"-"}, strings.NewReader(test[0]))
		contains(t, fmt.Sprint(err), test[1], "!\n")
	}
}
