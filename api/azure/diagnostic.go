package azure

import (
	"context"
	"encoding/json"
	"net/http"
	"path"
	"slices"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/gallery"
)

type diagnosticService interface {
	DiagnosticSettings(ctx context.Context, scope string) ([]gallery.DiagnosticSetting, error)
	DiagnosticSetting(ctx context.Context, scope, name string) (gallery.DiagnosticSetting, error)
	PutDiagnosticSetting(context.Context, gallery.DiagnosticSetting, resource.Write) (gallery.DiagnosticSetting, error)
	RepeatSettingDeletion(context.Context) error
	DeleteDiagnosticSetting(context.Context, gallery.DiagnosticSetting, resource.Write) error
}

// diagnosticProperties names a configured destination by the last segment of any one of Azure's destination fields.
type diagnosticProperties struct {
	StorageAccount string          `json:"storageAccountId,omitempty"`
	Workspace      string          `json:"workspaceId,omitempty"`
	EventHub       string          `json:"eventHubName,omitempty"`
	EventHubRule   string          `json:"eventHubAuthorizationRuleId,omitempty"`
	Logs           []diagnosticLog `json:"logs"`
}

type diagnosticLog struct {
	Category string `json:"category,omitempty"`
	Group    string `json:"categoryGroup,omitempty"`
	Enabled  bool   `json:"enabled"`
}

// categoriesWithoutEvents are Azure's other categories, which templates usually enable along with the rest.
var categoriesWithoutEvents = []string{"servicehealth", "recommendation", "policy", "autoscale"}

func (h *handler) diagnosticRoutes() []route {
	return extensionKind[diagnosticService, gallery.DiagnosticSetting]{
		typ:     gallery.DiagnosticSettingType,
		created: http.StatusOK,
		service: h.o.Services.Activity,
		load:    diagnosticService.DiagnosticSetting,
		save:    diagnosticService.PutDiagnosticSetting,
		remove:  diagnosticService.DeleteDiagnosticSetting,
		repeat:  diagnosticService.RepeatSettingDeletion,
		decode:  decodeDiagnosticSetting,
		show:    showDiagnosticSetting,
		list:    h.listDiagnosticSettings,
		etag:    func(d gallery.DiagnosticSetting) uint64 { return d.ETag },
	}.routes()
}

func decodeDiagnosticSetting(r *request) (d gallery.DiagnosticSetting, err error) {
	var in struct{ Properties diagnosticProperties }
	if err := decodeBody(r, &in); err != nil {
		return d, err
	}
	p := in.Properties
	named := slices.DeleteFunc([]string{p.StorageAccount, p.Workspace, p.EventHub}, func(s string) bool { return s == "" })
	if len(named) != 1 {
		return d, fault.At(fault.InvalidParameter, "properties",
			"Name a destination in exactly one of storageAccountId, workspaceId and eventHubName.")
	}
	d.Scope = gallery.FoldScope(r.scope)
	d.Name = r.vars["name"]
	d.Destination = strings.ToLower(path.Base(named[0]))
	if d.Categories, err = enabledCategories(p.Logs); err != nil {
		return d, err
	}
	d.Wire, err = json.Marshal(p)
	return d, err
}

func enabledCategories(logs []diagnosticLog) (enabled []string, err error) {
	known := strings.Join(gallery.EventCategories(), ", ")
	for _, log := range logs {
		all := strings.EqualFold(log.Group, "allLogs") || strings.EqualFold(log.Group, "audit")
		selected := slices.DeleteFunc(gallery.EventCategories(), func(c string) bool {
			return !all && !strings.EqualFold(c, log.Category)
		})
		if len(selected) == 0 && !slices.Contains(categoriesWithoutEvents, strings.ToLower(log.Category)) {
			return nil, fault.At(fault.InvalidParameter, "properties.logs", "Unknown category '%s'; use %s.", log.Category+log.Group, known)
		}
		if log.Enabled {
			enabled = append(enabled, selected...)
		}
	}
	if len(enabled) == 0 {
		return nil, fault.At(fault.InvalidParameter, "properties.logs", "Enable at least one of %s.", known)
	}
	slices.Sort(enabled)
	return slices.Compact(enabled), nil
}

func showDiagnosticSetting(d gallery.DiagnosticSetting) any {
	delivery := map[string]any{"destination": d.Destination, "categories": d.Categories, "deliveredSequence": d.Delivered}
	setDate(delivery, "failingSince", d.FailingSince)
	p := kept(d.Wire)
	p["delivery"] = delivery
	return map[string]any{"id": d.ID(), "name": d.Name, "type": gallery.DiagnosticSettingType, "properties": p}
}

func (h *handler) listDiagnosticSettings(r *request) (answer, error) {
	all, err := h.o.Services.Activity.DiagnosticSettings(r.Context(), r.scope)
	if err != nil {
		return answer{}, err
	}
	return paged(r, all, func(d gallery.DiagnosticSetting) string { return strings.ToLower(d.Name) },
		func(d gallery.DiagnosticSetting) (any, error) { return showDiagnosticSetting(d), nil })
}
