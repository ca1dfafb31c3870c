package azure_test

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/testing/harness/memservice"
)

const (
	assignmentsPath = "/providers/Microsoft.Authorization/roleAssignments"
	definitionsPath = "/providers/Microsoft.Authorization/roleDefinitions"

	toOwnSubscription = `{"operationType":"Add","groups":[{"type":"Subscriptions","ids":["` + string(memservice.Subscription) + `"]}]}`

	twoGalleries = `{resources: [{type: "Microsoft.Compute/galleries", apiVersion: "2024-03-03", location: "north",
		name: "[concat('made', copyIndex())]", copy: {name: "all", count: 2}}]}`
	twoGroups = `{resources: [{type: "Microsoft.Resources/resourceGroups", apiVersion: "2022-09-01", location: "north",
		name: "[concat('made', copyIndex())]", copy: {name: "all", count: 2}}]}`
)

// readPages follows the links of a list.
func (w *workflow) readPages(ctx context.Context, id string, pageSize int) (rows []any, pages int) {
	w.ARM.SetPageSize(pageSize)
	call := newCall("GET", id, "")
	if strings.HasSuffix(id, "/management/values") {
		call.Query = url.Values{"$filter": {"eventTimestamp ge '2000-01-01T00:00:00Z'"}}
	}
	for {
		result, err := w.ARM.Do(ctx, call)
		if err != nil {
			w.t.Fatalf("page %d of %s: %v", pages+1, id, err)
		}
		value, _ := result.Body["value"].([]any)
		if len(value) > pageSize || pages > 1000 {
			w.t.Fatalf("page %d of %s has %d rows", pages+1, id, len(value))
		}
		rows, pages = append(rows, value...), pages+1
		link, more := result.Body["nextLink"].(string)
		if !more {
			return rows, pages
		}
		next, err := url.Parse(link)
		w.Must(nil, err)
		call.Query = next.Query()
	}
}

// fillLists gives every list several rows, with names whose order depends on their case and on separators.
func (w *workflow) fillLists() {
	sub, g := memservice.Subscription.Scope(), computeInGroup+"/galleries/g"
	const north = `{"location":"north"}`
	image := func(sku string) string {
		return `{"location":"north","properties":{"osType":"Linux","osState":"Generalized",
			"identifier":{"publisher":"p","offer":"o","sku":"` + sku + `"}}}`
	}
	principal, err := w.Identity.CreatePrincipal(w.Operator, gallery.Principal{Kind: "ServicePrincipal", Name: "ci"}, false)
	w.Must(nil, err)
	w.do("PATCH", g, softDeletePolicy(true))
	private := computeInGroup + "/galleries/private"
	w.do("PUT", private, north)
	w.do("PUT", private+"/images/i", image("i"))
	sameName := uuid.NewString()
	for i, name := range []string{"a.b", "B", "a", "a_b", "c1"} {
		w.AddTenant(fmt.Sprint("tenant", i))
		group := sub + "/resourceGroups/" + name
		w.do("PUT", group, north)
		for _, parent := range []string{computeInGroup, group + "/providers/Microsoft.Compute"} {
			w.do("PUT", parent+"/snapshots/"+name, copyOfBase(""))
			w.do("PUT", parent+"/disks/"+name, copyOfBase(""))
			w.do("PUT", parent+"/images/"+name, `{"location":"north","properties":{"storageProfile":{"osDisk":
				{"osType":"Linux","osState":"Generalized","snapshot":{"id":"`+baseSnapshot+`"}}}}}`)
			w.do("PUT", parent+"/diskEncryptionSets/"+strings.ReplaceAll(name, ".", "-"),
				`{"location":"north","properties":{"activeKey":{"keyUrl":"https://v.example/keys/k/1"}}}`)
		}
		w.do("PUT", computeInGroup+"/galleries/"+name, toCommunity)
		w.do("POST", computeInGroup+"/galleries/"+name+"/share", enableCommunity)
		w.do("PUT", computeInGroup+"/galleries/s"+name, toGroups)
		w.do("POST", computeInGroup+"/galleries/s"+name+"/share", toOwnSubscription)
		w.do("PUT", g+"/applications/"+name, `{"location":"north","properties":{"supportedOSType":"Linux"}}`)
		w.do("PUT", g+"/images/"+name, image(name))
		for _, major := range []int{1, 2} {
			version := fmt.Sprintf("%d.%d.0", major, 12-i)
			w.do("PUT", w.versions+version, fromBase)
			w.do("PUT", g+"/applications/a.b/versions/"+version, `{"location":"north","properties":{"publishingProfile":
				{"source":{"mediaLink":"https://example.org/a"},"manageActions":{"install":"i","remove":"r"}}}}`)
			if major == 1 {
				w.do("DELETE", w.versions+version, "")
			}
		}

		assignment := fmt.Sprintf(`{"properties":{"principalId":%q,"roleDefinitionId":%q}}`, principal.ID, rbac.Reader)
		w.do("PUT", group+assignmentsPath+"/"+uuid.NewString(), assignment)
		w.do("PUT", g+"/images/"+name+assignmentsPath+"/"+sameName, assignment)
		w.do("PUT", sub+definitionsPath+"/"+uuid.NewString(),
			fmt.Sprintf(`{"properties":{"roleName":%q,"assignableScopes":[%q],
				"permissions":[{"actions":["*/read"]},{"actions":["*/write"]}]}}`, "role "+name, sub))
		w.do("PUT", sub+"/providers/Microsoft.Insights/diagnosticSettings/"+name,
			`{"properties":{"eventHubName":"siem","logs":[{"categoryGroup":"allLogs","enabled":true}]}}`)
		w.do("PUT", group+"/providers/Microsoft.Authorization/locks/l", `{"properties":{"level":"CanNotDelete"}}`)
		w.do("PUT", groupID+"/providers/Microsoft.Resources/deployments/"+name, w.deployment("Incremental", twoGalleries, ""))
		w.do("PUT", sub+"/providers/Microsoft.Resources/deployments/"+name, w.atSubscription(twoGroups, ""))
		w.lead()
		w.do("PUT", fmt.Sprint(private, "/images/i/versions/1.0.", i), `{"location":"north","properties":{
			"storageProfile":{"osDiskImage":{"source":{"id":"`+baseSnapshot+`"}}},"publishingProfile":{"targetRegions":[
			{"name":"north","encryption":{"osDiskImage":{"diskEncryptionSetId":"`+computeInGroup+`/diskEncryptionSets/a-b"}}}]}}}`)
	}
}

// share shares the gallery g with its own subscription or with the community, and returns the name that consumers use.
func (w *workflow) share(community bool) string {
	w.do("POST", sharedGalleryID+"/share", resetSharing)
	if !community {
		w.do("POST", sharedGalleryID+"/share", toOwnSubscription)
		return template.GetText(w.do("GET", sharedGalleryID, "").Body, "properties", "identifier", "uniqueName")
	}
	w.do("PUT", sharedGalleryID, toCommunity)
	w.do("POST", sharedGalleryID+"/share", enableCommunity)
	names := template.Get(w.do("GET", sharedGalleryID, "").Body, "properties", "sharingProfile", "communityGalleryInfo", "publicNames")
	return names.([]any)[0].(string)
}

var pathVariable = regexp.MustCompile(`\{\w+\}`)

func TestEveryListHasTheSameRowsInSeveralPages(t *testing.T) {
	deploymentTest(t, (*workflow).checkEveryList)
}

func (w *workflow) checkEveryList() {
	w.fillLists()
	withTwoPermissions := w.As("", "role a", memservice.Subscription.Scope())
	for _, path := range w.ARM.GetPaths() {
		if strings.HasSuffix(path, "}") || strings.HasSuffix(path, "/tags/default") { // not a list
			continue
		}
		ctx := w.Operator
		values := map[string]string{"{scope}": memservice.Subscription.Scope()[1:], "{sub}": string(memservice.Subscription),
			"{group}": "default", "{gallery}": "g", "{image}": "i", "{location}": "north"}
		otherName := "a.b"
		switch lower := strings.ToLower(path); {
		case strings.Contains(lower, "/applications/"):
			values["{image}"] = "a.b"
		case strings.Contains(lower, "/diskencryptionsets/"):
			otherName = "a-b"
		case strings.Contains(lower, "galleries/{name}"):
			otherName = w.share(strings.Contains(lower, "community"))
		case strings.HasSuffix(lower, "/permissions"):
			ctx = withTwoPermissions
		}
		id := pathVariable.ReplaceAllStringFunc(path, func(variable string) string { return cmp.Or(values[variable], otherName) })

		whole, _ := w.readPages(ctx, id, 1000)
		// Applications have no imported versions here to soft-delete. The same handler lists those of images.
		if len(whole) < 2 && !strings.Contains(path, "/softDeletedArtifactTypes/applications/") {
			w.t.Errorf("%s has %d rows, too few for several pages", id, len(whole))
		}
		for _, size := range []int{1, 3} {
			if rows, pages := w.readPages(ctx, id, size); !reflect.DeepEqual(rows, whole) {
				w.t.Errorf("%s: %d pages of %d have %d rows, which differ from the %d of one page", id, pages, size, len(rows), len(whole))
			}
		}
	}
}

func TestTemplatesFindRolesOnLaterPages(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.ARM.SetPageSize(1)
		w.contains(w.deploy(w.deployment("Incremental",
			`{resources: [], outputs: {id: {type: "string", value: "[roleDefinitions('Reader').roleDefinitionId]"}}}`, ""), "Succeeded"), rbac.Reader)
	})
}

func TestListLengthsAreCheckedBeforeTheirContent(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	many := "[" + strings.Repeat(`"?",`, 2000) + `"?"]`
	for _, test := range [][4]string{
		{"PUT", groupID + definitionsPath + "/" + uuid.NewString(), `{"properties":{"assignableScopes":` + many + `}}`, "at most 64"},
		{"POST", sharedGalleryID + "/share", `{"operationType":"Add","groups":[{"type":"?","ids":` + many + `}]}`, "at most 30"},
		{"POST", exportID, `{"resources":` + many + `}`, "at most 500"},
	} {
		w.contains(fmt.Sprint(w.refused(fault.InvalidParameter, test[0], test[1], test[2])), test[3])
	}
}
