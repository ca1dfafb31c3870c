package main

import (
	"github.com/getkin/kin-openapi/openapi3"

	"loggia/api/v1"
)

var (
	text      = openapi3.NewStringSchema()
	integer   = openapi3.NewInt64Schema()
	boolean   = openapi3.NewBoolSchema()
	timestamp = openapi3.NewDateTimeSchema()
)

func oneOf(values ...any) *openapi3.Schema { return openapi3.NewStringSchema().WithEnum(values...) }

func located(in string, required bool) func(string, *openapi3.Schema, string) *openapi3.ParameterRef {
	return func(name string, schema *openapi3.Schema, description string) *openapi3.ParameterRef {
		return &openapi3.ParameterRef{Value: &openapi3.Parameter{
			In: in, Name: name, Required: required, Schema: schema.NewRef(), Description: description}}
	}
}

var (
	inPath        = located("path", true)
	header        = located("header", false)
	query         = located("query", false)
	requiredQuery = located("query", true)
)

var parameters = openapi3.ParametersMap{
	"path.g":         inPath("g", text, "Gallery name, shared:NAME or community:NAME"),
	"path.i":         inPath("i", text, "Definition name; @NAME for an application"),
	"path.v":         inPath("v", text, "Major.Minor.Patch; getVersion and downloads also accept latest"),
	"path.lun":       inPath("lun", text, "os, or the LUN of a data disk"),
	"path.file":      inPath("file", text, "NAME.raw, NAME.qcow2 or NAME.vhd; append .sha256 for the checksum"),
	"path.id":        inPath("id", text, "Id of the object"),
	"path.name":      inPath("name", text, "Name of the object"),
	"path.group":     inPath("group", text, "Resource group of a snapshot, or group of a principal"),
	"path.region":    inPath("region", text, "Region name"),
	"path.kind":      inPath("kind", oneOf("shared", "community"), "Catalog"),
	"path.principal": inPath("principal", text, "Object id, client id or name"),
	"path.secret":    inPath("secret", text, "Id of the secret"),
	"path.key":       inPath("key", text, "Key id"),
	"path.issuer":    inPath("issuer", text, "Name of the OIDC provider"),

	"requestId":   header(v1.RequestIDHeader, text, "Idempotency key, remembered for 24 hours"),
	"ifMatch":     header("If-Match", text, "Write only if the ETag matches"),
	"ifNoneMatch": header("If-None-Match", oneOf("*"), "Write only if the resource does not exist"),
	"range":       header("Range", text, "One byte range"),
	"zone":        header(v1.ZoneHeader, text, "The reader's zone"),
	"avoidStores": header(v1.AvoidStoresHeader, text, "Comma-separated stores that recently failed"),
	"trial":       header(v1.TrialHeader, oneOf("1"), "The URLs are only for a reachability test"),
	"unchecked":   header(v1.UncheckedHeader, oneOf("1"), "The client verifies the chunks itself"),

	"subscription":  query("subscription", text, "Name or id; default: the caller's own"),
	"resourceGroup": query("resourceGroup", text, "Resource group name"),
	"consistency":   query("consistency", oneOf("strong", "default", "stale"), "How current the response must be"),
	"region":        query("region", text, "Region name"),
	"store":         query("store", text, "Store name"),
	"gallery":       query("gallery", text, "Gallery name"),
	"image":         query("image", text, "Definition name"),
	"version":       query("version", text, "GALLERY/IMAGE/VERSION; default: all"),
	"principal":     query("principal", text, "Object id, client id or name"),
	"kind":          query("kind", text, "User, Group or ServicePrincipal"),
	"issuer":        query("issuer", text, "Name of the OIDC provider"),
	"reads":         query("reads", boolean, "Include the read counts of each replica"),
	"worker":        query("worker", integer, "Client worker that built the batch, 0 to 65535"),
	"lost":          query("lost", boolean, "Its data is gone; drop its replicas"),
	"force":         query("force", boolean, "With lost, also drop last copies"),
	"from":          query("from", text, "Sending region"),
	"to":            query("to", text, "Receiving region"),
	"fromNode":      query("fromNode", text, "Sending node"),
	"toNode":        query("toNode", text, "Receiving node"),

	"distance.a":         requiredQuery("a", text, "One region"),
	"distance.b":         requiredQuery("b", text, "The other region"),
	"report.id":          requiredQuery("id", text, "/CommunityGalleries/NAME/Images/IMAGE/Versions/NUMBER"),
	"quota.name":         requiredQuery("name", text, "Quota name"),
	"quota.subscription": query("subscriptionId", text, "Subscription of the override"),
	"cost.by":            query("by", oneOf("subscription", "gallery", "version", "region"), "Default: gallery"),
	"cost.from":          query("from", timestamp, "Default: the start of the month (UTC)"),
	"cost.to":            query("to", timestamp, "Default: now"),
	"cost.all":           query("all", boolean, "Include all subscriptions"),
	"status.versions":    query("versions", oneOf("all", "unhealthy", "none"), "Versions to list"),
	"status.state":       query("state", oneOf("Unknown", "InProgress", "Completed", "Failed"), "Version state"),
	"status.limit":       query("limit", integer, "Page size; default: unlimited"),
	"status.after":       query("after", text, "The previous page's next"),

	"scope":         query("scope", text, "Resource id; includes everything below it"),
	"caller":        query("caller", text, "Id or name of the caller"),
	"status":        query("status", text, "Event status"),
	"category":      query("category", text, "Event category"),
	"provider":      query("provider", text, "Resource provider"),
	"correlationId": query("correlationId", text, "Correlation id"),
	"since":         query("since", timestamp, "Start of the period"),
	"until":         query("until", timestamp, "End of the period"),
	"limit":         query("limit", integer, "Page size, 1 to 1000; default: 100"),
	"before":        query("before", integer, "List events before this sequence number, newest first"),
	"after":         query("after", integer, "List events after this sequence number, oldest first"),
}
