package sts

import (
	"net/http"
	"strings"

	"loggia/api/respond"
)

// metadata serves the cloud's endpoints, in the format of the requested api-version:
//
//	before 2018        the flat format of the Azure CLI
//	2018-01-01         the flat format with cloudEndpoint, which Terraform reads in addition to the newest
//	2018-05 to 2020    a list of one cloud
//	2022-09-01 and on  one cloud
//
// In all of them the login endpoint ends in /adfs, which keeps clients from contacting Microsoft's servers.
func (h *handler) metadata(w http.ResponseWriter, r *http.Request) {
	n, err := h.o.Service.Names()
	if err != nil {
		respond.Error(h.o.Log, w, r, err)
		return
	}
	base := h.o.Router.Base(r)
	switch v := r.URL.Query().Get("api-version"); {
	case v < "2018":
		respond.JSON(w, http.StatusOK, flat(base, n))
	case v < "2018-05":
		f := flat(base, n)
		f.GraphAudience = base + "/"
		f.Authentication.Tenant = "common"
		f.Authentication.Provider = "AAD"
		f.Cloud = map[string]cloudEndpoint{}
		respond.JSON(w, http.StatusOK, f)
	case v < "2021":
		respond.JSON(w, http.StatusOK, []cloud{oneCloud(base, n)})
	default:
		respond.JSON(w, http.StatusOK, oneCloud(base, n))
	}
}

type authentication struct {
	Login     string   `json:"loginEndpoint"`
	Audiences []string `json:"audiences"`
	Tenant    string   `json:"tenant,omitempty"`
	Provider  string   `json:"identityProvider,omitempty"`
}

type flatMetadata struct {
	Gallery        string                   `json:"galleryEndpoint"`
	Graph          string                   `json:"graphEndpoint"`
	GraphAudience  string                   `json:"graphAudience,omitempty"`
	Portal         string                   `json:"portalEndpoint"`
	Authentication authentication           `json:"authentication"`
	Cloud          map[string]cloudEndpoint `json:"cloudEndpoint,omitempty"`
}

// cloudEndpoint lists no regions, because they must not be revealed without a token.
type cloudEndpoint struct {
	Endpoint string `json:"endpoint"`
}

func flat(base string, n Names) flatMetadata {
	return flatMetadata{
		Gallery:        base + "/",
		Graph:          base + "/",
		Portal:         base + "/",
		Authentication: authentication{Login: base + "/adfs", Audiences: []string{n.Audience}},
	}
}

// cloud is the newer format. Clients require the members of services that Loggia lacks, so these are empty and not
// omitted.
type cloud struct {
	Portal         string            `json:"portal"`
	Authentication authentication    `json:"authentication"`
	Media          string            `json:"media"`
	GraphAudience  string            `json:"graphAudience"`
	Graph          string            `json:"graph"`
	Name           string            `json:"name"`
	Suffixes       map[string]string `json:"suffixes"`
	Batch          string            `json:"batch"`
	Manager        string            `json:"resourceManager"`
	Aliases        string            `json:"vmImageAliasDoc"`
	DataLake       string            `json:"activeDirectoryDataLake"`
	SQL            string            `json:"sqlManagement"`
	Gallery        string            `json:"gallery"`
	MicrosoftGraph string            `json:"microsoftGraphResourceId"`
}

func oneCloud(base string, n Names) cloud {
	host := strings.TrimPrefix(strings.TrimPrefix(base, "https://"), "http://")
	return cloud{
		Portal:         base + "/",
		Name:           "Loggia",
		Manager:        base + "/",
		Gallery:        base + "/",
		Graph:          base + "/",
		GraphAudience:  base + "/",
		MicrosoftGraph: base + "/",
		Authentication: authentication{
			Login:     base + "/adfs",
			Audiences: []string{n.Audience, base + "/"},
			Tenant:    "common",
			Provider:  "AAD",
		},
		Suffixes: map[string]string{"storage": host, "keyVaultDns": "vault." + host,
			"storageSyncEndpointSuffix": "", "sqlServerHostname": "", "acrLoginServer": "",
			"azureDataLakeStoreFileSystem": "", "azureDataLakeAnalyticsCatalogAndJob": "", "mhsmDns": "",
			"mysqlServerEndpoint": "", "postgresqlServerEndpoint": "", "mariadbServerEndpoint": "",
			"synapseAnalytics": "", "attestationEndpoint": ""},
	}
}
