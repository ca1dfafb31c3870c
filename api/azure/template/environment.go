package template

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
)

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
	if header = strings.ToLower(header); !found || !strings.HasPrefix(header, "data:") {
		return "", errors.New("not a data URI")
	}
	data, err := url.PathUnescape(data)
	if !strings.HasSuffix(header, ";base64") {
		return strings.ToValidUTF8(data, "\ufffd"), err
	}
	text, decodeErr := decodeBase64(data)
	return text, cmp.Or(err, decodeErr)
}
