package template

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"loggia/api/azure/schema"
)

// contextFunctions depend on the template, the deployment or other resources.
func contextFunctions() map[string]function {
	return map[string]function{
		"parameters": eager(1, 1, selects, func(s scope, a []any) any {
			if argument := s.arguments.find(as[string](s, a[0])); argument != nil {
				return argument.value
			}
			return s.resolve(s.parameters, as[string](s, a[0]))
		}),
		"variables":   eager(1, 1, selects, func(s scope, a []any) any { return s.resolve(s.variables, as[string](s, a[0])) }),
		"copyIndex":   eager(0, 2, selects, copyIndex),
		"deployer":    eager(0, 0, reads, deployer),
		"environment": eager(0, 0, reads, environment),
		"pickZones":   eager(3, 5, reads, pickZones),
		"resourceGroup": eager(0, 0, reads, func(s scope, _ []any) any {
			if s.target.Group == "" {
				s.fail("The function is not available at subscription scope. Use it in a nested deployment with inner scope.")
			}
			return s.classified(s.target.GroupID(), imported(s.host.ResourceGroup()))
		}),
		"subscription": eager(0, 0, reads, func(s scope, _ []any) any { return imported(s.host.Subscription()) }),
		"tenant": eager(0, 0, reads, func(s scope, _ []any) any {
			id := GetText(imported(s.host.Subscription()), "tenantId")
			return Object{"id": "/tenants/" + id, "tenantId": id}
		}),
		"deployment": eager(0, 0, selects, func(s scope, _ []any) any {
			s.charge(32 * elementCost) // two maps
			out := Object{"name": s.target.Name, "properties": Object{"template": s.masked(), "mode": s.target.Mode}}
			if s.target.Group == "" {
				out["location"] = s.target.Location
			}
			return out
		}),
		"newGuid": eager(0, 0, reads, func(s scope, _ []any) any {
			s.guids++
			// A run that an earlier release started must get the same values, so this text cannot change.
			target := struct{ subscription, group, name, mode string }{s.target.Subscription, s.target.Group, s.target.Name, s.target.Mode}
			return guid(fmt.Sprint(s.session.seed, target, s.path, s.guids))
		}),
		"resourceId": eager(2, many, reads, func(s scope, a []any) any {
			if s.target.Group == "" && slices.IndexFunc(allAs[string](s, a), isResourceType) < 2 {
				return scopedID(s, a, "/subscriptions/%s", s.target.Subscription)
			}
			return scopedID(s, a, "/subscriptions/%s/resourceGroups/%s", s.target.Subscription, s.target.Group)
		}),
		"subscriptionResourceId": eager(2, many, reads, func(s scope, a []any) any {
			return scopedID(s, a, "/subscriptions/%s", s.target.Subscription)
		}),
		"tenantResourceId": eager(2, many, reads, func(s scope, a []any) any { return scopedID(s, a, "") }),
		"extensionResourceId": eager(3, many, reads, func(s scope, a []any) any {
			return as[string](s, a[0]) + scopedID(s, a[1:], "")
		}),
		"reference": eager(1, 3, reads, reference),
		"references": eager(1, 2, reads, func(s scope, a []any) any {
			members := slices.DeleteFunc(slices.Clone(s.named(as[string](s, a[0]))), func(r *Resource) bool { return r.Skipped })
			return mapSlice(members, func(r *Resource) any { return s.stateOf(r, a[1:]) })
		}),
		"listOutputsWithSecureValues": eager(2, 2, reads, moduleOutputs),
		"target": eager(0, 1, reads, func(s scope, a []any) any {
			if s.resource == nil {
				s.fail("The function is allowed only in the body of a resource, such as in its properties or tags.")
			}
			return s.selectState(s.resource, imported(s.host.Current(s.resource)), a)
		}),
		"roleDefinitions": eager(1, 1, reads, func(s scope, a []any) any {
			role := imported(s.host.Role(as[string](s, a[0])))
			if role == nil {
				s.fail(`No role is named '%.200s'. List the roles with "loggia acl role list".`, a[0])
			}
			return Object{"id": Get(role, "id"), "roleDefinitionId": Get(role, "name")}
		}),
	}
}

// imported converts what the host returns into a value.
func imported(o Object, err error) any {
	if err != nil {
		throw(err)
	}
	if o == nil {
		return nil
	}
	return importValue(o)
}

func importValue(value any) any {
	switch value.(type) {
	case nil, bool, string, int64, secret:
		return value
	case []any, Object:
		return mapMembers(value, importValue)
	}
	return parseJSON(Encode(value))
}

func (s scope) classified(id string, state any) any {
	if object, ok := state.(Object); ok {
		return s.session.classify(id, object)
	}
	return state
}

func copyIndex(s scope, a []any) any {
	name := ""
	offset := int64(0)
	if len(a) == 2 || len(a) == 1 && typeName(a[0]) == "string" {
		name = as[string](s, a[0])
		a = a[1:]
	}
	if len(a) == 1 {
		offset = as[int64](s, a[0])
	}
	loop := s.loops.find(name)
	if loop == nil {
		s.fail("No enclosing loop matches. In a property or variable loop, pass the loop's name.")
	}
	return loop.value.(int64) + offset
}

func isResourceType(arg string) bool { return strings.Contains(arg, "/") }

// scopedID builds an id. The arguments before the resource type replace the last defaults.
func scopedID(s scope, a []any, layout string, defaults ...any) string {
	args := allAs[string](s, a)
	typeAt := slices.IndexFunc(args, isResourceType)
	if typeAt < 0 || typeAt > len(defaults) {
		s.fail("Expected a resource type, such as Microsoft.Compute/galleries.")
	}
	copy(defaults[len(defaults)-typeAt:], a[:typeAt])
	if len(defaults) > 0 && len(args) == typeAt+2 && strings.EqualFold(args[typeAt], groupType) {
		return Target{Subscription: defaults[0].(string), Group: args[typeAt+1]}.GroupID()
	}
	return fmt.Sprintf(layout, defaults...) + "/providers/" + s.relativeID(args[typeAt], strings.Join(args[typeAt+1:], "/"), true)
}

// relativeID interleaves the segments of a resource type and a name, as in NAMESPACE/galleries/G/images/I. With
// allowEmpty, the name may have empty segments, because templates compute ids from empty parameters and then do not use
// them. As on Azure, each empty segment shortens the id by one level.
func (s scope) relativeID(resourceType, name string, allowEmpty bool) string {
	types := strings.Split(strings.Trim(resourceType, "/"), "/")
	names := strings.Split(name, "/")
	if len(names) != len(types)-1 || !allowEmpty && slices.Contains(names, "") {
		s.fail("The name '%.200s' must have %d non-empty segments for the type '%.200s'.", name, len(types)-1, resourceType)
	}
	names = slices.DeleteFunc(names, func(segment string) bool { return segment == "" })
	for i, segment := range names {
		names[i] = types[i+1] + "/" + segment
	}
	return types[0] + "/" + strings.Join(names, "/")
}

func reference(s scope, a []any) any {
	name := as[string](s, a[0])
	if _, declared := s.index[strings.ToLower(name)]; !declared && len(a) > 1 && strings.HasPrefix(name, "/") {
		return s.stateOf(&Resource{ID: name, APIVersion: as[string](s, a[1]), Existing: true}, a[2:])
	}
	r := *s.oneNamed(name)
	if len(a) > 1 && a[1] != nil && a[1] != "" {
		if _, err := schema.ParseVersion(toText(a[1])); err == nil {
			r.APIVersion = toText(a[1])
		} else {
			s.warn("'%.40s' is not an API version and is ignored. Pass 'Full' as the third argument.", toText(a[1]))
		}
	}
	return s.stateOf(&r, a[min(len(a), 2):])
}

// moduleOutputs returns the values of a nested deployment's outputs by name. The secure ones stay secret.
func moduleOutputs(s scope, a []any) any {
	r := s.oneNamed(as[string](s, a[0]))
	if !r.IsDeployment() || !r.Deployed() {
		s.fail("'%.200s' is not a nested deployment that this template runs. The secure outputs of others are not stored.", a[0])
	}
	return mapMembers(Get(s.stateOf(r, nil), "outputs"), func(output any) any { return Get(output, "value") })
}

func (s scope) oneNamed(name string) *Resource {
	matches := s.named(name)
	if len(matches) > 1 {
		matches = slices.DeleteFunc(slices.Clone(matches), func(r *Resource) bool { return r.Skipped || r.Existing })
	}
	if len(matches) != 1 {
		s.fail("'%.200s' matches %d resources. Use a resource id.", name, len(matches))
	}
	return matches[0]
}

// stateOf returns the properties of a resource, or all of it if the optional argument is 'Full'.
func (s scope) stateOf(r *Resource, full []any) any {
	s.requireLoaded()
	if s.tainted() {
		s.fail("The resource is named by a secure value, but resource ids are logged. Use a plain parameter.")
	}
	if r.Skipped && r.ID == "" {
		s.fail("The resource %s is not deployed, because its condition is false.", r.Path)
	}
	return s.selectState(r, imported(s.host.Reference(r)), full)
}

// readCost is what a read counts toward MaxWork if it finds nothing.
const readCost = 4 << 10

func (s scope) selectState(r *Resource, state any, full []any) any {
	state = s.classified(r.ID, state)
	if state == nil {
		s.charge(readCost)
	}
	if len(full) == 0 {
		return Get(state, "properties")
	}
	if !strings.EqualFold(as[string](s, full[0]), "full") {
		s.fail("The last argument must be 'Full'.")
	}
	return state
}

func (s scope) requireLoaded() {
	if !s.loaded {
		s.fail("The function is not allowed in parameters, variables, names, conditions or counts.")
	}
}

// Caller describes who started a deployment, for deployer() and environment().
type Caller struct {
	ObjectID, TenantID, Name string
	Endpoint                 string // the origin at which the caller reached the cluster
}

func deployer(s scope, _ []any) any {
	c := s.session.Caller
	if c.TenantID == "" { // the operator belongs to no tenant
		c.TenantID = GetText(imported(s.host.Subscription()), "tenantId")
	}
	return Object{"objectId": c.ObjectID, "tenantId": c.TenantID, "userPrincipalName": c.Name}
}

// environment has the members of Azure's result. Those of services that Loggia lacks are empty.
func environment(s scope, _ []any) any {
	base := s.session.Caller.Endpoint
	_, host, _ := strings.Cut(base, "://")
	return Object{"name": "Loggia", "resourceManager": base + "/", "portal": base + "/", "gallery": base + "/",
		"graph": base + "/", "graphAudience": base + "/",
		"activeDirectoryDataLake": "", "batch": "", "media": "", "sqlManagement": "", "vmImageAliasDoc": "",
		"authentication": Object{"loginEndpoint": base + "/adfs", "audiences": []any{base + "/"}, "tenant": "common",
			"identityProvider": "AAD"},
		"suffixes": Object{"storage": host, "keyvaultDns": ".vault." + host, "acrLoginServer": "", "sqlServerHostname": "",
			"azureDatalakeAnalyticsCatalogAndJob": "", "azureDatalakeStoreFileSystem": "", "azureFrontDoorEndpointSuffix": ""}}
}

// pickZones returns no zones, as Azure does for a region without them: no resource can be pinned to a zone.
func pickZones(s scope, a []any) any {
	allAs[string](s, a[:3])
	allAs[int64](s, a[3:])
	return []any{}
}

func encodeDataURI(text string) string {
	return "data:text/plain;charset=utf8;base64," + base64.StdEncoding.EncodeToString([]byte(text))
}

func decodeDataURI(uri string) (string, error) {
	header, data, found := strings.Cut(uri, ",")
	header = strings.ToLower(header)
	if !found || !strings.HasPrefix(header, "data:") {
		return "", errors.New("not a data URI")
	}
	data, err := url.PathUnescape(data)
	if !strings.HasSuffix(header, ";base64") {
		return strings.ToValidUTF8(data, "\ufffd"), err
	}
	text, decodeErr := decodeBase64(data)
	return text, cmp.Or(err, decodeErr)
}
