package apitable

import "loggia/api/v1"

// Parameter describes a path, query or header parameter.
type Parameter struct {
	In, Name, Description string
	Required              bool
	Schema                Schema
}

// Schema is the type of a parameter, in OpenAPI's terms.
type Schema struct {
	Type, Format string
	Enum         []any
}

var (
	text      = Schema{Type: "string"}
	integer   = Schema{Type: "integer", Format: "int64"}
	boolean   = Schema{Type: "boolean"}
	timestamp = Schema{Type: "string", Format: "date-time"}
)

func oneOf(values ...any) Schema { return Schema{Type: "string", Enum: values} }

func located(in string, required bool) func(string, Schema, string) Parameter {
	return func(name string, schema Schema, description string) Parameter {
		return Parameter{In: in, Name: name, Required: required, Schema: schema, Description: description}
	}
}

// conditional lists the parameters of a conditional write.
const conditional = "ifMatch ifNoneMatch"

var (
	inPath        = located("path", true)
	header        = located("header", false)
	query         = located("query", false)
	requiredQuery = located("query", true)
)

// Parameters holds the parameters that routes refer to. The key of the path parameter {x} is path.x.
var Parameters = map[string]Parameter{
	"path.g":         inPath("g", text, "Gallery name, shared:NAME or community:NAME"),
	"path.i":         inPath("i", text, "Definition name; @NAME for an application"),
	"path.v":         inPath("v", text, "Major.Minor.Patch; getVersion and downloads also accept latest or a channel"),
	"path.channel":   inPath("channel", text, "Channel name"),
	"path.lun":       inPath("lun", text, "os, or the LUN of a data disk"),
	"path.file":      inPath("file", text, "NAME.raw, NAME.qcow2 or NAME.vhd; append .sha256 for the checksum"),
	"path.feed":      inPath("feed", text, "Feed name"),
	"path.host":      inPath("host", text, "Host name"),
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
	"extra":       header(v1.ExtraHeader, text, "1 if the request is beyond the client's usual number, and may be refused with 429"),
	"window":      header(v1.WindowHeader, text, "The number of requests for frames that the client keeps in flight"),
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
	"track":         query(v1.TrackParam, text, "Random id of at most 64 bytes, for getRequestState"),
	"worker":        query("worker", integer, "Client worker that built the batch, 0 to 65535"),
	"rollouts":      query("rollouts", boolean, "Include the starts, halts and aborts of rollouts that were halted or aborted"),
	"reason":        query("reason", text, "One line of up to 256 bytes, for the channel's history and the activity log"),
	"lost":          query("lost", boolean, "Its data is gone; drop its replicas"),
	"force":         query("force", boolean, "Accept the loss of last copies or of the only usable key"),
	"from":          query("from", text, "Sending region"),
	"to":            query("to", text, "Receiving region"),
	"fromNode":      query("fromNode", text, "Sending node"),
	"toNode":        query("toNode", text, "Receiving node"),

	"distance.a":           requiredQuery("a", text, "One region"),
	"distance.b":           requiredQuery("b", text, "The other region"),
	"report.id":            requiredQuery("id", text, "/CommunityGalleries/NAME/Images/IMAGE/Versions/NUMBER"),
	"quota.name":           requiredQuery("name", text, "Quota name"),
	"quota.subscription":   query("subscriptionId", text, "Subscription of the override"),
	"cost.by":              query("by", oneOf("subscription", "gallery", "version", "region"), "Default: gallery"),
	"cost.from":            query("from", timestamp, "Default: the start of the month (UTC)"),
	"cost.to":              query("to", timestamp, "Default: now"),
	"assignment.role":      requiredQuery("role", text, "Name or id of the role"),
	"assignment.principal": requiredQuery("principal", text, "Object id, client id or name"),
	"assignment.scope":     query("scope", text, "ARM id or /; default: the selected subscription or resource group"),

	"cost.all":        query("all", boolean, "Include all subscriptions"),
	"status.versions": query("versions", oneOf("all", "unhealthy", "none"), "Versions to list"),
	"transfer.from":   query("from", text, "ID of the leader to replace; if another node leads, nothing changes"),
	"status.state":    query("state", oneOf("Unknown", "InProgress", "Completed", "Failed"), "Version state"),
	"status.limit":    query("limit", integer, "Page size; default: unlimited"),
	"status.after":    query("after", text, "The previous page's next"),
	"status.problems": query("problems", oneOf("all", "none"), "Problems to list; none makes the request cheaper"),

	"store.usage": query("usage", boolean, "Include how much each store holds; takes up to 3 seconds"),

	"tree.outlineAbove": query(v1.OutlineAboveParam, integer, "Omit the leaves if the disk has more chunks than this"),
	"tree.spans":        query(v1.SpansParam, text, "Send only the leaves of these spans; at most 64, comma-separated"),

	"host.image": query("image", text, "GALLERY, GALLERY/IMAGE, or GALLERY/IMAGE with a held version, a followed channel or latest"),
	"host.label": query("label", text, "KEY=VALUE; repeatable, and all must match"),
	"host.state": query("state", oneOf("new", "offline", "failed", "updating", "ready", "revoked", "duplicate", "pinned", "away"),
		"Host state"),
	"host.search":   query("search", text, "Part of the host's name"),
	"rollout.image": query("image", text, "GALLERY, GALLERY/IMAGE, or GALLERY/IMAGE with a channel or latest"),

	"stranded.ca":     query("ca", oneOf("activate", "retire"), "The step of a CA rotation"),
	"stranded.node":   query("node", text, "The node to remove"),
	"stranded.region": query("region", text, "The region to remove"),
	"needs.region":    requiredQuery("region", text, "The region that would get the versions"),

	"file.regions":           query("regions", text, "REGION[=COUNT[=CLASS]], comma-separated; default: the image's, or the home region"),
	"file.location":          query("location", text, "Home region; default: that of the node"),
	"file.encryptionSet":     query("encryptionSet", text, "ARM id of an encryption set; default: the image's"),
	"file.excludeFromLatest": query("excludeFromLatest", boolean, "Do not let the version become latest"),
	"file.endOfLifeDate":     query("endOfLifeDate", timestamp, "End of life"),
	"file.tag":               query("tag", text, "KEY=VALUE; repeatable"),
	"file.checksum":          query("checksum", text, "sha256:HEX or sha512:HEX of the request body"),
	"file.member":            query("member", text, "The disk's name in an archive"),
	"file.ignoreDefaults":    query("ignoreDefaults", boolean, "Take nothing from the image's defaults or its other versions"),
	"file.replacesImport":    query("replacesImport", text, "The etag of a failed import whose number the version takes"),
	"file.asIs":              query("asIs", boolean, "Do not unpack the file or check that it is a disk"),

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
