package apply

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"loggia/api/authn"
	"loggia/api/client"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
	"loggia/testing/harness/signer"
)

// prod and debian return a file with the given keys in the gallery prod, or in its image debian.
func prod(keys string) string   { return "galleries: {prod: {" + keys + "}}\n" }
func debian(keys string) string { return prod("images: {debian: {" + keys + "}}") }

func TestSpellingsAreNoDrift(t *testing.T) {
	c := newFurnishedCluster(t)
	c.apply(`
principals: {ci: {groups: [a, b]}, a: {kind: Group}, b: {kind: Group}}
encryptionSets: {key: }
galleries:
  prod:
    maxStale: 1d
    sharing: {subscriptions: [staging]}
    feeds: {f: {images: [debian]}}
    assignments: {ci: [Reader, Image Publisher]}
    images:
      debian: {defaultRegions: [south, north], defaultEncryptionSet: key, endOfLife: 2099-01-01, features: {SecurityType: TrustedLaunch}}
`, false)
	staging, _ := c.connect(c.Operator, "staging").Client.SubscriptionID(t.Context())
	p := c.plan(`
principals: {CI: {kind: serviceprincipal, groups: [B, a, A], disabled: false}}
encryptionSets: {Default/key: {key: key, location: North}}
galleries:
  PROD:
    resourceGroup: DEFAULT
    maxStale: 24h
    softDeleteDays: 7
    tags: {}
    sharing: {subscriptions: [`+strings.ToUpper(string(staging))+`]}
    feeds: {f: {images: [Debian]}}
    assignments: {Ci: [image publisher, acdd72a7-3385-48ef-bd42-f606fba81ae7]}
    images:
      Debian: {osType: linux, publisher: prod, sku: default, defaultRegions: [South=1=standard_lrs, north=1], retention: {keep: 0},
        defaultEncryptionSet: default/KEY, endOfLife: "2099-01-01T01:00:00+01:00", features: {securitytype: trustedlaunch}}
`, true)
	if len(p.Changes) > 0 {
		t.Error(describe(p))
	}
}

func TestRefusalsBeforeTheFirstWrite(t *testing.T) {
	c := newFurnishedCluster(t)
	c.apply(debian("features: {A: b}")+"principals: {ci: }\nroles: {Narrow: {actions: ['*'], assignableScopes: [other]}}", false)
	before := c.index()
	for file, want := range map[string]string{
		debian("osType: Windows"):                                  "stdin:1: galleries.prod.images.debian.osType: cannot change from (default) to Windows",
		debian("features: {A: b}, eula: new"):                      "eula: cannot change",
		debian("features: {A: c}"):                                 "allowUpdateImage: true",
		prod("location: south"):                                    "location: cannot change from north to south",
		prod("images: {new: {offer: debian}}"):                     "image debian has the same publisher, offer and sku",
		prod("images: {new: {defaultRegions: [mars]}}"):            `no region "mars" in this cluster; it has north, south`,
		prod("images: {new: {defaultEncryptionSet: k}}"):           "declare it under encryptionSets",
		prod("feeds: {f: {images: [nope]}}"):                       "has no image nope",
		prod("assignments: {ci: [Raeder]}"):                        "did you mean Reader?",
		prod("assignments: {nobody: [Reader]}"):                    "declare it under principals",
		prod("assignments: {ci: [Narrow]}"):                        "cannot be assigned on prod",
		prod("sharing: {tenants: [nobody]}"):                       "must be a UUID or a unique name",
		"galleries: {new: {resourceGroup: g}}":                     "declare it under resourceGroups",
		"galleries: {a: {feeds: {f: }}, b: {feeds: {f: }}}":        "another feed of this name",
		"principals: {ci: {kind: Group}}":                          "kind: cannot change",
		"principals: {x: {groups: [ci]}}":                          "is not a group",
		"principals: {x: {kind: User, issuer: other, subject: s}}": "no OIDC provider",
	} {
		c.refuses(file, false, want)
	}
	if c.index() != before {
		t.Error("a plan has written something")
	}
}

func TestLocks(t *testing.T) {
	c := newCluster(t)
	const frozen = "locks: {l: {level: ReadOnly}}"
	c.apply(prod(frozen+", images: {debian: , old: }"), false)
	c.refuses(prod(frozen+", description: x"), false, `blocked by the lock "l" on prod`)
	c.refuses(debian("retention: {keep: 1}"), false, "blocked by the lock")
	c.apply(prod("locks: {l: }, description: x"), false) // relaxed first
	c.refuses(prod("locks: {l: }, images: {debian: }"), true, "delete image prod/old: blocked by the lock")
	c.apply(prod(frozen+", description: y"), false) // tightened last
	contains(t, describe(c.apply(debian(""), true)), "delete lock l on prod\ndelete image prod/old")
}

func TestPrune(t *testing.T) {
	c := newCluster(t)
	me := c.connect(c.As("", "Owner", "/"), "")
	me.apply(`
principals: {ci: }
galleries:
  other: {images: {empty: }}
  prod:
    softDelete: true
    assignments: {ci: [Reader], Owner: [Owner]}
    images: {debian: {locks: {l: }}, served: , empty: {channels: {stable: }, mirror: {url: "https://example.org/a"}}}
`, false)
	c.publish("1.0.0")
	file := prod("softDelete: true, feeds: {f: {images: [served]}}")
	contains(t, describe(me.apply(file, false)), "!delete", "not declared: 8")
	contains(t, describe(me.apply(file, true)), "delete image prod/empty", "delete assignment Reader for ci", "!delete lock",
		"prod/debian is not declared, and is kept because it has versions", "feed f names it", "kept because it is yours")
	contains(t, c.export(), "other:\n    location: north\n    images:\n      empty:", "  ci: {}")

	me.apply(prod("softDelete: true, images: {debian: , served: }"), true)
	c.Must(nil, c.Client.DeleteVersion(t.Context(), "prod", "debian", "1.0.0", client.Precondition{}))
	contains(t, describe(me.apply(file, true)), "soft-deleted versions", "!delete image")
}

func TestCallerCannotLockItselfOut(t *testing.T) {
	c := newCluster(t)
	me := c.connect(c.As("", "Owner", "/"), "")
	me.apply("principals: {Owner: {groups: [admins]}, admins: {kind: Group}}", false)
	me.refuses("principals: {Owner: }", true, "leaving admins could lock you out")
	me.refuses("principals: {Owner: {groups: [admins], disabled: true}}", false, "lock you out")
}

func TestChannels(t *testing.T) {
	c, ctx := newCluster(t), t.Context()
	stable := func(keys string) string { return debian("channels: {stable: {" + keys + "}}") }
	contains(t, describe(c.apply(stable("version: 1.0.0"), false)), "it stays empty")
	c.publish("1.0.0", "1.1.0", "1.2.0")
	c.apply(stable("version: 1.0.0"), false)
	exported := c.export()
	contains(t, exported, "stable: {}")
	c.refuses(stable("version: 2.0.0"), false, "publish it first")

	c.Must(c.Client.SetChannel(ctx, "prod", "debian", "stable", v1.ChannelRequest{Version: "1.1.0", Regions: []string{"north"}}, client.Precondition{}))
	if p := c.plan(exported, true); len(p.Changes) > 0 {
		t.Errorf("an old export moves the channel: %s", describe(p))
	}
	contains(t, describe(c.plan(stable("version: 1.0.0"), false)), `"1.1.0 in north, 1.0.0 in south" -> 1.0.0`, "staged rollout", "back from 1.1.0")
	c.apply(stable("version: 1.1.0"), false)

	c.Must(c.Client.RollbackChannel(ctx, "prod", "debian", "stable", v1.ChannelRollback{}, client.Precondition{}))
	c.refuses(stable("version: 1.1.0"), false, "rolled back from 1.1.0")
	c.Must(c.Client.SetChannel(ctx, "prod", "debian", "stable", v1.ChannelRequest{Version: "1.1.0", Regions: []string{"north"}}, client.Precondition{}))
	c.refuses(stable("version: 1.1.0"), false, "rolled back from 1.1.0") // a trial in one region is no release
	contains(t, describe(c.apply(stable("version: 1.2.0"), false)), "!undoes")
	c.Must(c.Client.SetChannel(ctx, "prod", "debian", "stable", v1.ChannelRequest{Version: "1.0.0"}, client.Precondition{}))
	p := c.apply(stable("version: 1.2.0"), false)
	if contains(t, describe(p), "undoes the move back from 1.2.0 to 1.0.0"); !p.Changes[0].Destructive {
		t.Error("undoing the move needs no confirmation")
	}
	c.Must(c.Client.RevokeVersion(ctx, "prod", "debian", "1.2.0", "does not boot"))
	c.refuses(stable("version: 1.2.0"), false, "1.2.0 is revoked (does not boot)")

	key := signer.New(t)
	signed := stable(fmt.Sprintf("version: 1.0.0, requiredKey: %q", key.Public.PEM()))
	c.refuses(signed, false, "has not signed version 1.0.0")
	v, _ := c.Client.Version(ctx, "prod", "debian", "1.0.0", "")
	statement, _ := v.Statement("prod/debian", nil)
	c.Must(c.Client.AddSignature(ctx, "prod", "debian", "1.0.0", v1.Signature{Bundle: key.Sign(statement)}))
	c.apply(signed, false)
	c.refuses(stable(fmt.Sprintf("requiredKey: %q", key.PrivatePEM)), false, "holds a private key", "!BEGIN")
}

func TestRetentionNamesVersions(t *testing.T) {
	c := newCluster(t)
	c.apply(debian(""), false)
	c.publish("1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0")
	p := c.plan(debian("retention: {maxVersions: 2}, channels: {old: {version: 1.1.0}}"), false)
	if contains(t, describe(p), "will delete these versions: 1.2.0, 1.0.0\n"); !p.Changes[1].Destructive {
		t.Error("the policy needs no confirmation")
	}
}

func TestRetentionIsConditional(t *testing.T) {
	c, ctx := newCluster(t), t.Context()
	c.apply(debian(""), false)
	p := c.plan(debian("retention: {keep: 1}"), false)
	c.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get("If-Match") != "" { // after the last read
			c.Must(c.Client.PutRetention(ctx, "prod", "debian", v1.RetentionPolicy{Keep: 9}))
		}
		return false
	}
	contains(t, fmt.Sprint(p.Execute(ctx)), "someone changed it")
	contains(t, c.export(), "keep: 9")
}

func TestPlanWarnsOfLostProtection(t *testing.T) {
	c := newCluster(t)
	c.apply(prod("locks: {l: }, images: {debian: {requireEncryption: true, channels: {stable: }}, other: }")+
		"principals: {ci: {disabled: true}}", false)
	const warning = "\n  it no longer protects versions from the retention policy of debian\n"
	contains(t, describe(c.plan(prod("images: {debian: {retention: {maxVersions: 1}}, other: }")+"principals: {ci: {disabled: false}}", true)),
		"delete lock l on prod"+warning, "delete channel prod/debian/stable"+warning, "accept unencrypted", "enables it again")
}

func TestFeedsAndSharingChange(t *testing.T) {
	c := newFurnishedCluster(t)
	c.apply(prod("feeds: {f: }"), false)
	c.refuses(prod("feeds: {f: {gzip: true}}"), false, "pass --prune")
	contains(t, describe(c.apply(prod("feeds: {f: {gzip: true}}"), true)), "replace feed f", "its secret stops working")
	community := "community: {publisherUri: example.org, publisherContact: a@example.org, eula: x, publicNamePrefix: "
	for _, sharing := range []string{"subscriptions: [staging]", "tenants: [research]", community + "first}", community + "second}", "tenants: [research]"} {
		c.apply(prod("sharing: {"+sharing+"}"), false)
	}
}

func TestPrincipalNames(t *testing.T) {
	c, ctx := newFurnishedCluster(t), t.Context()
	c.Must(c.Client.CreatePrincipal(ctx, v1.PrincipalRequest{Kind: "User", Name: "ci", Issuer: "corp", Subject: "1"}))
	c.refuses(prod("assignments: {ci: [Owner]}"), false, "no principal") // an external user chose that name
	file := prod("assignments: {ci: [Owner]}") + "principals: {ci: }"
	stale := c.plan(file, false)
	c.apply(file, false)
	if err := stale.Execute(ctx); !errors.Is(err, gallery.ErrPrecondition) || len(c.Machine.View().Principals(memservice.Tenant)) != 2 {
		t.Errorf("a concurrent run: %v", err)
	}
	contains(t, c.export(), "ci: {}", "!corp")
	c.apply("principals: {eve: {kind: User, issuer: corp, subject: 1}}\n"+prod("assignments: {eve: [Reader]}"), false)
	if n := len(c.Machine.View().Principals(memservice.Tenant)); n != 2 {
		t.Errorf("%d principals; the external user was not matched by its subject", n)
	}

	c.Must(c.Client.CreatePrincipal(ctx, v1.PrincipalRequest{Kind: "ServicePrincipal", Name: "CI"}))
	c.refuses(file, false, `2 principals have the name "ci"`)
	_, err := Export(ctx, c.Options, Selection{})
	contains(t, fmt.Sprint(err), "principals have the name", "loggia acl principal delete")
	c.apply(prod("description: unrelated"), false)
}

func TestConcurrentChangeAndInterruption(t *testing.T) {
	c, ctx := newFurnishedCluster(t), t.Context()
	c.apply(debian(""), false)
	change := func() {
		c.Must(c.Client.PatchImage(ctx, "prod", "debian", v1.ImagePatch{Tags: &map[string]string{"at": fmt.Sprint(c.index())}}, client.Precondition{}))
	}
	p := c.plan(debian("description: mine"), false)
	change()
	contains(t, fmt.Sprint(p.Execute(ctx)), "update image prod/debian: someone changed it")

	p = c.plan(debian("description: mine"), false)
	c.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut { // after the last read
			change()
		}
		return false
	}
	contains(t, fmt.Sprint(p.Execute(ctx)), "someone changed it")

	c = newFurnishedCluster(t)
	file := everything(t, c)
	for failures := 0; ; failures++ {
		limit := c.index() + 5
		c.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			broken := r.Method != http.MethodGet && !strings.HasSuffix(r.URL.Path, "/preview") && c.index() >= limit
			if broken {
				respond.JSON(w, http.StatusInternalServerError, v1.ErrorBody{Error: v1.Error{Code: "Internal", Message: "injected"}})
			}
			return broken
		}
		if err := c.plan(file, false).Execute(ctx); err == nil && failures > 2 {
			break
		} else if err == nil || failures > 50 || !strings.Contains(err.Error(), "injected") {
			t.Fatalf("after %d failures: %v", failures, err)
		}
	}
	if c.export() != file {
		t.Errorf("interrupted runs gave:\n%s", c.export())
	}
}

func TestCallersWithFewRights(t *testing.T) {
	c := newCluster(t)
	sub := c.AddTenant("research")
	c.Must(c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: "ServicePrincipal", Name: "ci", Tenant: "research"}, false))
	owner := c.connect(c.As("research", "Owner", sub.Scope()), "research")
	owner.apply(prod("assignments: {ci: [Reader]}, feeds: {f: }, images: {debian: {retention: {keep: 2}}}"), true)
	owner.refuses("principals: {new: }", false, "cannot be compared with the stored principals: you may not read them")
	owner.refuses("clusterAssignments: {ci: [Owner]}", false, "whole cluster")

	contributor := c.connect(c.As("research", "Contributor", sub.Scope()), "research")
	exported := contributor.export()
	contains(t, exported, "# left out: the principals of the tenant (you may not read them)", "ci: [Reader]", "keep: 2", "f: {}")
	contributor.apply(strings.Replace(exported, "keep: 2", "keep: 3", 1), true)
	contains(t, c.connect(c.Operator, "research").export(), "ci: [Reader]", "only those of your own tenant")
	contains(t, c.export(), "!prod", "!ci")

	id := sub.Scope() + "/resourceGroups/default/providers/Microsoft.Compute/galleries/prod"
	request := c.As("research", "Owner", id)
	team := c.connect(request, "research")
	exported = team.export()
	contains(t, exported, "the locks of the subscription", "ci: [Reader]")
	contains(t, describe(team.apply(debian("assignments: {ci: [Image Publisher]}"), true)), "delete assignment Reader for ci", "it is yours")
	if p, _ := authn.From(request); len(c.Machine.View().AssignmentsOf(p.ID)) != 1 {
		t.Error("the caller has lost its role")
	}
}

func TestTwoSubscriptions(t *testing.T) {
	c := newFurnishedCluster(t)
	staging := c.connect(c.Operator, "staging")
	c.apply(prod("feeds: {f: }, description: first, assignments: {ci: [Reader]}")+"principals: {ci: }", false)
	before := c.export()
	staging.refuses(prod("feeds: {f: }"), false, "another feed of this name")
	staging.apply(debian("")+"principals: {ci: }\nroles: {Local: {actions: ['*/read']}}", true)
	if contains(t, staging.export(), "debian", "Local", "!first", "!feeds", "!Reader"); c.export() != before {
		t.Errorf("the other subscription has changed:\n%s", c.export())
	}
}

func TestExportNamesWhatItCannotDeclare(t *testing.T) {
	c := newCluster(t)
	c.apply("galleries: {prod: {images: {debian: }}, other: }\nprincipals: {ci: }", false)
	galleries := memservice.Subscription.Scope() + "/resourceGroups/default/providers/Microsoft.Compute/galleries/"
	for _, path := range []string{"prod/images/debian/versions/1.0.0", "future", "other"} {
		c.Must(c.Client.Assign(t.Context(), v1.AssignmentRequest{Principal: "ci", Role: "Reader", Scope: galleries + path}))
	}
	contains(t, c.export("prod"), "Reader for ci on galleries/prod/images/debian/versions/1.0.0", "galleries/future", "!other")
}

func TestPastEndOfLife(t *testing.T) {
	contains(t, describe(newCluster(t).apply(debian("endOfLife: 2001-01-01"), false)), "endOfLife 2001-01-01 is not set")
}
