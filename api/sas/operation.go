package sas

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// otherBlobParameters select a container, the account, or another state of the blob.
var otherBlobParameters = []string{"restype", "snapshot", "versionid", "prevsnapshot"}

// blobOperation returns the comp parameter of a request in lower case. It refuses a request for anything but the disk as
// it is now. Parameters that do not change the meaning of a request, such as timeout, are allowed.
func blobOperation(r *http.Request) (comp string, err error) {
	if r.Header.Get("X-Ms-Previous-Snapshot-Url") != "" {
		return "", blobErrorf(http.StatusBadRequest, "UnsupportedHeader",
			"x-ms-previous-snapshot-url is not supported: changed pages cannot be listed; list and copy all pages instead")
	}
	query := r.URL.Query()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch lower := strings.ToLower(name); {
		case slices.Contains(otherBlobParameters, lower):
			return "", blobErrorf(http.StatusBadRequest, "UnsupportedQueryParameter",
				"%s is not supported: a SAS URL serves one disk, without snapshots or versions; remove the parameter", lower)
		case lower == "comp" && (comp != "" || len(query[name]) > 1):
			return "", blobErrorf(http.StatusBadRequest, "InvalidQueryParameterValue", "comp is repeated; give it once")
		case lower == "comp":
			comp = strings.ToLower(query.Get(name))
		}
	}
	if comp == "metadata" && r.Method == http.MethodHead { // a disk has none, so its properties are a complete response
		return "", nil
	}
	return comp, nil
}

// downloadOperation is blobOperation for a disk that is read. The result is "" or "pagelist".
func downloadOperation(r *http.Request) (string, error) {
	comp, err := blobOperation(r)
	if comp != "" && comp != "pagelist" {
		return "", blobErrorf(http.StatusBadRequest, "InvalidQueryParameterValue",
			"comp=%.32q is not supported; omit it to read the disk, or use comp=pagelist", comp)
	}
	if format := r.URL.Query().Get("format"); !slices.Contains([]string{"", "vhd", "raw"}, strings.ToLower(format)) {
		return "", blobErrorf(http.StatusBadRequest, "InvalidQueryParameterValue",
			"format=%.32q is not supported; use vhd or raw, or write other formats with loggia pull", format)
	}
	return comp, err
}
