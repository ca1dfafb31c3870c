package azure

import (
	"cmp"
	"encoding/base64"
	"net/url"
	"regexp"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/internal/paging"
)

const (
	resourceGraphPath  = "/providers/Microsoft.ResourceGraph/resources"
	communityGraphType = "microsoft.compute/locations/communitygalleries"
	maxGraphRows       = 1000
)

// communityQuery matches the only supported Resource Graph query, that of `az sig list-community`.
var communityQuery = regexp.MustCompile(`(?i)^\s*communitygalleryresources\s*\|\s*where\s+type\s*=[=~]\s*['"]` +
	regexp.QuoteMeta(communityGraphType) + `['"]\s*(?:\|\s*where\s+location\s*=[=~]\s*['"]([^'"]+)['"]\s*)?$`)

// queryResourceGraph returns one row for each community gallery and region.
func (h *handler) queryResourceGraph(r *request) (answer, error) {
	var in struct {
		Query   string
		Options struct {
			Top       int    `json:"$top"`
			Skip      int    `json:"$skip"`
			SkipToken string `json:"$skipToken"`
		}
	}
	if err := decodeBody(r, &in); err != nil {
		return answer{}, err
	}

	match := communityQuery.FindStringSubmatch(in.Query)
	if match == nil {
		return answer{}, fault.At(fault.InvalidParameter, "query",
			"The only supported query is: communitygalleryresources | where type == '%s' [| where location == 'REGION']",
			communityGraphType)
	}
	top := cmp.Or(in.Options.Top, 100)
	if top < 1 || top > maxGraphRows || in.Options.Skip != 0 {
		return answer{}, fault.At(fault.InvalidParameter, "options", "$top must be 1 to %d. Use $skipToken instead of $skip.", maxGraphRows)
	}
	after, err := skipToken(url.Values{skipParam: {in.Options.SkipToken}})
	if err != nil {
		return answer{}, err
	}

	rows, err := h.communityRows(r, gallery.NormalizeRegion(match[1]))
	if err != nil {
		return answer{}, err
	}

	cursor := func(row schema.Tree) string { return text(row, "location") + " " + strings.ToLower(text(row, "name")) }
	out := schema.Tree{"totalRecords": len(rows), "resultTruncated": "false", "facets": []any{}}
	pager := paging.Pager{Limit: top}
	data := []any{}
	for row := range paging.After(rows, cursor, after) {
		if !pager.Add(cursor(row)) {
			out["$skipToken"] = base64.RawURLEncoding.EncodeToString([]byte(pager.Next()))
			break
		}
		data = append(data, row)
	}
	out["count"], out["data"] = len(data), data
	return ok(out), nil
}

// communityRows lists the community galleries of one region or of all, ordered by region and name.
func (h *handler) communityRows(r *request, only gallery.RegionName) ([]schema.Tree, error) {
	regions, err := h.o.Services.Directory.RegionRows(r.Context())
	if err != nil {
		return nil, err
	}
	var rows []schema.Tree
	for _, region := range regions {
		if only != "" && only != region.Name {
			continue
		}
		galleries, err := h.o.Services.Sharing.SharedGalleries(r.Context(), gallery.SharedCommunity,
			resource.SharedQuery{Region: region.Name})
		if err != nil {
			return nil, err
		}
		for _, g := range galleries {
			id := gallery.SharedRef{Gallery: g.Name}.ID()
			location := string(region.Name)
			rows = append(rows, schema.Tree{
				"id": compute + "/locations/" + location + id, "name": g.Name.Name, "type": communityGraphType, "location": location,
				"properties": schema.Tree{
					"identifier": schema.Tree{"uniqueId": id}, "communityMetadata": showCommunityInfo(g.Community, g.Name.Name)},
			})
		}
	}
	return rows, nil
}
