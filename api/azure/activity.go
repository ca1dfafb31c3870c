package azure

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/v1"
	"loggia/gallery"
)

type activityService interface {
	// Activity returns only what the caller may read.
	Activity(context.Context, v1.ActivityQuery) (v1.ActivityPage, error)
}

const activityPath = subPath + "/providers/Microsoft.Insights/eventtypes/management/values"

func (h *handler) listActivity(r *request) (answer, error) {
	q, err := parseActivityFilter(r.URL.Query().Get("$filter"), r.sub())
	if err != nil {
		return answer{}, err
	}
	q.Limit = h.pageSize
	token, err := skipToken(r.URL.Query())
	if err == nil {
		q.Cursor, err = strconv.ParseUint(cmp.Or(token, "0"), 10, 64)
	}
	if err != nil {
		return answer{}, badSkipToken()
	}

	events, err := h.o.Services.Activity.Activity(r.Context(), q)
	if err != nil {
		return answer{}, err
	}
	sub, err := h.o.Services.Directory.Subscription(r.Context(), r.sub())
	if err != nil {
		return answer{}, err
	}

	selected := strings.Fields(strings.ReplaceAll(strings.ToLower(r.URL.Query().Get("$select")), ",", " "))
	out := page{Value: []any{}}
	for _, e := range events.Value {
		event := showEvent(e, sub)
		maps.DeleteFunc(event, func(name string, _ any) bool {
			return len(selected) > 0 && !slices.Contains(selected, strings.ToLower(name))
		})
		out.Value = append(out.Value, event)
	}
	if events.Next != 0 {
		out.NextLink = r.nextLink(strconv.FormatUint(events.Next, 10))
	}
	return ok(out), nil
}

// parseActivityFilter reads comparisons joined by "and". The Azure CLI sends times without quotes and without a zone.
func parseActivityFilter(text string, sub gallery.SubscriptionID) (v1.ActivityQuery, error) {
	q := v1.ActivityQuery{Scope: sub.Scope()}
	s := &scanner{rest: strings.TrimSpace(text)}
	for first := true; s.rest != ""; first = false {
		at := s.rest
		valid := len(text) <= maxFilter && (first || strings.EqualFold(s.word(), "and"))
		comparison := strings.ToLower(s.word() + " " + s.word())
		value := ""
		closed := true
		if strings.HasPrefix(s.rest, "'") {
			value, closed = s.quoted()
		} else {
			value, s.rest, _ = strings.Cut(s.rest, " ")
		}
		if !valid || !closed || value == "" || !addActivityTerm(&q, sub, comparison, value) {
			return q, fault.At(fault.InvalidFilter, "$filter", "The filter is invalid at %.80q. Use eventTimestamp with ge and le, "+
				"and eq with resourceGroupName, resourceUri (in this subscription), resourceProvider, correlationId, caller, "+
				"status or category, in at most %d bytes.", at, maxFilter)
		}
	}
	return q, nil
}

func addActivityTerm(q *v1.ActivityQuery, sub gallery.SubscriptionID, comparison, value string) bool {
	switch comparison {
	case "eventtimestamp ge":
		return parseEventTime(&q.Since, value)
	case "eventtimestamp le":
		return parseEventTime(&q.Until, value)
	case "resourcegroupname eq":
		return addActivityTerm(q, sub, "resourceid eq", sub.Scope()+"/resourceGroups/"+value)
	case "resourceuri eq", "resourceid eq":
		if !gallery.InScope(q.Scope, value) {
			return false
		}
		q.Scope = value
	case "resourceprovider eq":
		q.Provider = value
	case "correlationid eq":
		q.CorrelationID = value
	case "caller eq":
		q.Caller = value
	case "status eq":
		q.Status = value
	case "category eq":
		q.Category = value
	case "eventchannels eq": // every event is in both of Azure's channels
	default:
		return false
	}
	return true
}

func parseEventTime(into *time.Time, text string) bool {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", time.DateTime, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			*into = t
			return true
		}
	}
	return false
}

func showEvent(e gallery.Event, sub gallery.Subscription) map[string]any {
	localized := func(value string) map[string]string {
		return map[string]string{"value": value, "localizedValue": value}
	}

	eventID := uuid.UUID(e.Hash[:16]).String()
	level := "Informational"
	if e.Status == gallery.EventFailed {
		level = "Error"
	}
	var group, resourceType string
	if id, err := armid.ParseID(e.Resource); err == nil { // a refused request can have a malformed id
		group, resourceType = id.Group(), id.Type()
	}

	return map[string]any{
		"id":                   e.Resource + "/events/" + eventID,
		"eventDataId":          eventID,
		"eventName":            localized("EndRequest"),
		"eventTimestamp":       stamp(e.Time),
		"submissionTimestamp":  stamp(e.Time),
		"category":             localized(e.Category),
		"level":                level,
		"operationName":        localized(e.Operation),
		"operationId":          e.CorrelationID,
		"correlationId":        e.CorrelationID,
		"status":               localized(e.Status),
		"subStatus":            localized(e.Code),
		"description":          e.Note,
		"caller":               e.Caller,
		"claims":               map[string]string{"name": e.CallerName},
		"authorization":        map[string]string{"action": e.Operation, "scope": e.Resource},
		"httpRequest":          map[string]string{"clientIpAddress": e.Address, "method": e.Method},
		"resourceId":           e.Resource,
		"resourceGroupName":    group,
		"resourceProviderName": localized(e.Provider()),
		"resourceType":         localized(resourceType),
		"subscriptionId":       sub.ID,
		"tenantId":             sub.Tenant,
		"properties": map[string]string{"sequence": strconv.FormatUint(e.Sequence, 10), "count": strconv.Itoa(e.Count),
			"hash": e.Hash.String(), "previousHash": e.Previous.String()},
	}
}
