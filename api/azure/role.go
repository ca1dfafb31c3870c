package azure

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"loggia/api/authn"
	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

type roleService interface {
	RoleDefinitions(ctx context.Context, sub gallery.SubscriptionID) ([]gallery.RoleDefinition, error)
	PutRoleDefinition(ctx context.Context, d gallery.RoleDefinition, w resource.Write) (gallery.RoleDefinition, error)
	DeleteRoleDefinition(ctx context.Context, id gallery.RoleID, w resource.Write) error
	RoleAssignments(ctx context.Context) ([]gallery.RoleAssignment, error)
	PutRoleAssignment(ctx context.Context, a gallery.RoleAssignment, w resource.Write) (gallery.RoleAssignment, error)
	DeleteRoleAssignment(ctx context.Context, a gallery.RoleAssignment, w resource.Write) error
	PrincipalByID(ctx context.Context, id gallery.PrincipalID) (gallery.Principal, error)
}

// permissionBody is a permission in its ARM form.
type permissionBody struct {
	Actions        []string `json:"actions"`
	NotActions     []string `json:"notActions"`
	DataActions    []string `json:"dataActions"`
	NotDataActions []string `json:"notDataActions"`
}

func permissionsOf(in []gallery.Permission) []permissionBody {
	out := []permissionBody{}
	for _, p := range in {
		out = append(out, permissionBody{some(p.Actions), some(p.NotActions), some(p.DataActions), some(p.NotDataActions)})
	}
	return out
}

func some(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

func roleID(sub gallery.SubscriptionID, id gallery.RoleID) string {
	prefix := ""
	if sub != "" {
		prefix = "/subscriptions/" + string(sub)
	}
	return prefix + "/providers/Microsoft.Authorization/roleDefinitions/" + string(id)
}

// subOfScope returns a scope's subscription, or "" for the root.
func subOfScope(scope string) gallery.SubscriptionID {
	segments := strings.Split(strings.Trim(scope, "/"), "/")
	if len(segments) >= 2 && strings.EqualFold(segments[0], "subscriptions") {
		return gallery.SubscriptionID(strings.ToLower(segments[1]))
	}
	return ""
}

func showRole(sub gallery.SubscriptionID, d gallery.RoleDefinition, builtIn bool) map[string]any {
	kind := "CustomRole"
	scopes := d.AssignableScopes
	if builtIn {
		kind = "BuiltInRole"
		scopes = []string{"/"}
	}
	p := map[string]any{"roleName": d.Name, "type": kind, "description": d.Description,
		"assignableScopes": scopes, "permissions": permissionsOf(d.Permissions)}
	if !d.Created.IsZero() {
		p["createdOn"] = stamp(d.Created)
		p["updatedOn"] = stamp(d.Updated)
		p["createdBy"] = d.CreatedBy
		p["updatedBy"] = d.UpdatedBy
	}
	return map[string]any{"id": roleID(sub, d.ID), "name": string(d.ID), "type": "Microsoft.Authorization/roleDefinitions", "properties": p}
}

func fromRole(r rbac.Role) gallery.RoleDefinition {
	d := gallery.RoleDefinition{ID: gallery.RoleID(r.ID), Name: r.Name, Description: r.Description, AssignableScopes: r.AssignableScopes}
	for _, p := range r.Permissions {
		d.Permissions = append(d.Permissions, gallery.Permission(p))
	}
	return d
}

func toRole(d gallery.RoleDefinition) rbac.Role {
	r := rbac.Role{ID: string(d.ID), Name: d.Name, Description: d.Description, AssignableScopes: d.AssignableScopes}
	for _, p := range d.Permissions {
		r.Permissions = append(r.Permissions, rbac.Permission(p))
	}
	return r
}

// roles returns the built-in roles and the custom roles of the scope's tenant, sorted by id.
func (h *handler) roles(r *request) ([]gallery.RoleDefinition, map[gallery.RoleID]bool, error) {
	builtIn := map[gallery.RoleID]bool{}
	var all []gallery.RoleDefinition
	for _, role := range rbac.BuiltIns() {
		d := fromRole(role)
		all = append(all, d)
		builtIn[d.ID] = true
	}
	custom, err := h.o.Services.Roles.RoleDefinitions(r.Context(), subOfScope(r.scope))
	return append(all, custom...), builtIn, err
}

func (h *handler) listRoles(r *request) (answer, error) {
	f, err := parseFilter(r.URL.Query().Get("$filter"))
	if err != nil {
		return answer{}, err
	}
	all, builtIn, err := h.roles(r)
	if err != nil {
		return answer{}, err
	}
	var kept []gallery.RoleDefinition
	for _, d := range all {
		if name, given := f.equal("roleName"); given && !strings.EqualFold(name, d.Name) {
			continue
		}
		if kind, given := f.equal("type"); given && strings.EqualFold(kind, "BuiltInRole") != builtIn[d.ID] {
			continue
		}
		kept = append(kept, d)
	}
	key := func(d gallery.RoleDefinition) string { // the built-in roles come first, in their fixed order
		if builtIn[d.ID] {
			return positionKey(slices.IndexFunc(all, func(other gallery.RoleDefinition) bool { return other.ID == d.ID }))
		}
		return "custom " + string(d.ID)
	}
	return paged(r, kept, key, func(d gallery.RoleDefinition) (any, error) {
		return showRole(subOfScope(r.scope), d, builtIn[d.ID]), nil
	})
}

func (h *handler) getRole(r *request) (answer, error) {
	all, builtIn, err := h.roles(r)
	if err != nil {
		return answer{}, err
	}
	for _, d := range all {
		if strings.EqualFold(string(d.ID), r.vars["id"]) {
			return ok(showRole(subOfScope(r.scope), d, builtIn[d.ID])).tagged(d.ETag), nil
		}
	}
	return answer{}, fault.New(fault.ResourceNotFound, "The role definition '%s' does not exist.", r.vars["id"])
}

// bodyLimits are the limits of the lists in the bodies that decodeBody reads.
var bodyLimits = respond.ListLimits{
	"actions":          gallery.MaxActions,
	"assignableScopes": gallery.MaxAssignableScopes,
	"dataActions":      gallery.MaxActions,
	"ids":              gallery.MaxSharedSubscriptions,
	"notActions":       gallery.MaxActions,
	"notDataActions":   gallery.MaxActions,
	"owners":           gallery.MaxLockOwners,
	"permissions":      gallery.MaxPermissions,
	"resources":        maxExported,
	"tags":             gallery.MaxTags,
}

// decodeBody reads a small JSON body and ignores unknown members.
func decodeBody(r *request, v any) error {
	body, err := io.ReadAll(respond.Body(r.w, r.Request, maxBody))
	if err != nil {
		return fault.New(fault.RequestTooLarge, "The body is larger than %d bytes.", maxBody)
	}
	if err := json.Unmarshal(body, v); err != nil {
		var wrong *json.UnmarshalTypeError
		if errors.As(err, &wrong) {
			return fault.At(fault.InvalidRequestContent, wrong.Field, "The property must be of type %s.", wrong.Type)
		}
		return fault.New(fault.InvalidRequestContent, "The body must be one JSON object.")
	}
	if err := bodyLimits.Check(v); err != nil {
		return err
	}
	return schema.CheckNames(body)
}

func (h *handler) putRole(r *request) (answer, error) {
	var in struct {
		Properties struct {
			Name        string           `json:"roleName"`
			Description string           `json:"description"`
			Scopes      []string         `json:"assignableScopes"`
			Permissions []permissionBody `json:"permissions"`
		} `json:"properties"`
	}
	if err := decodeBody(r, &in); err != nil {
		return answer{}, err
	}
	id := strings.ToLower(r.vars["id"])
	if !gallery.ValidID(id) {
		return answer{}, fault.At(fault.InvalidParameter, "name", "The name of a role definition must be a UUID.")
	}

	d := gallery.RoleDefinition{
		ID:          gallery.RoleID(id),
		Tenant:      h.tenantOf(r),
		Name:        in.Properties.Name,
		Description: in.Properties.Description,
	}
	for _, s := range in.Properties.Scopes {
		id, err := armid.ParseID(s)
		if err != nil {
			return answer{}, fault.At(fault.InvalidParameter, "properties.assignableScopes", "The scope '%s' is malformed.", s)
		}
		scope := id.String()
		if err := h.o.Access.Check(r.Context(), "Microsoft.Authorization/roleDefinitions/write", scope); err != nil {
			return answer{}, err
		}
		d.AssignableScopes = append(d.AssignableScopes, scope)
	}

	for _, p := range in.Properties.Permissions {
		d.Permissions = append(d.Permissions, gallery.Permission{
			Actions:        p.Actions,
			NotActions:     p.NotActions,
			DataActions:    p.DataActions,
			NotDataActions: p.NotDataActions,
		})
	}

	if _, builtIn := rbac.BuiltInByID(string(d.ID)); builtIn {
		return answer{}, fault.New(fault.OperationNotAllowed, "The built-in role '%s' cannot be changed.", d.ID)
	}
	role := toRole(d)
	if err := role.ValidateCustom(); err != nil {
		return answer{}, err
	}

	w, _, err := h.writableRole(r, "Microsoft.Authorization/roleDefinitions/write")
	if err != nil {
		return answer{}, err
	}
	if d, err = h.o.Services.Roles.PutRoleDefinition(r.Context(), d, w); err != nil {
		return answer{}, err
	}
	// Clients accept 201 only, also for an update.
	return answer{status: http.StatusCreated, body: showRole(subOfScope(r.scope), d, false)}.tagged(d.ETag), nil
}

// writableRole finds the custom role in the path, if it exists, and tests the request's condition against it. A change
// affects every scope at which the role can be assigned, so the caller needs the action at each. The returned write
// fails if the role changes meanwhile.
func (h *handler) writableRole(r *request, action string) (resource.Write, *gallery.RoleDefinition, error) {
	custom, err := h.o.Services.Roles.RoleDefinitions(r.Context(), subOfScope(r.scope))
	if err != nil {
		return resource.Write{}, nil, err
	}
	i := slices.IndexFunc(custom, func(d gallery.RoleDefinition) bool { return strings.EqualFold(string(d.ID), r.vars["id"]) })
	if i < 0 {
		w, err := r.conditional(0)
		w.If.Absent = true
		return w, nil, err
	}
	d := &custom[i]
	for _, scope := range d.AssignableScopes {
		if sub := subOfScope(scope); sub != "" {
			if _, err := h.o.Services.Directory.Subscription(r.Context(), sub); errors.Is(err, gallery.ErrNotFound) {
				continue // the scope no longer exists, so nobody can have rights there
			}
		}
		if err := h.o.Access.Check(r.Context(), action, scope); err != nil {
			return resource.Write{}, nil, err
		}
	}
	w, err := r.conditional(d.ETag)
	w.If = resource.Condition{ETag: d.ETag}
	return w, d, err
}

func (h *handler) tenantOf(r *request) gallery.TenantID {
	if sub, err := h.o.Services.Directory.Subscription(r.Context(), subOfScope(r.scope)); err == nil {
		return sub.Tenant
	}
	return ""
}

func (h *handler) deleteRole(r *request) (answer, error) {
	w, d, err := h.writableRole(r, "Microsoft.Authorization/roleDefinitions/delete")
	if err != nil {
		return answer{}, err
	}
	if d == nil {
		return empty(http.StatusNoContent), nil
	}
	if err := h.o.Services.Roles.DeleteRoleDefinition(r.Context(), d.ID, w); err != nil {
		return answer{}, err
	}
	return ok(showRole(subOfScope(r.scope), *d, false)), nil
}

func showAssignment(a gallery.RoleAssignment) map[string]any {
	p := map[string]any{"scope": a.Scope, "principalId": string(a.Principal), "principalType": string(a.PrincipalKind),
		"roleDefinitionId": roleID(subOfScope(a.Scope), a.Role),
		"createdOn":        stamp(a.Created), "updatedOn": stamp(a.Created), "createdBy": a.CreatedBy, "updatedBy": a.CreatedBy}
	if a.Description != "" {
		p["description"] = a.Description
	}
	if a.Condition != "" {
		p["condition"], p["conditionVersion"] = a.Condition, a.ConditionVersion
	}
	return map[string]any{
		"id":   strings.TrimSuffix(a.Scope, "/") + "/providers/Microsoft.Authorization/roleAssignments/" + string(a.ID),
		"name": string(a.ID),
		"type": "Microsoft.Authorization/roleAssignments", "properties": p}
}

// listAssignments lists the assignments above, at and below the scope. atScope() omits those below.
func (h *handler) listAssignments(r *request) (answer, error) {
	f, err := parseFilter(r.URL.Query().Get("$filter"))
	if err != nil {
		return answer{}, err
	}
	all, err := h.o.Services.Roles.RoleAssignments(r.Context())
	if err != nil {
		return answer{}, err
	}

	tenant := h.tenantOf(r) // "" at the root, whose readers see all
	_, exact := f.has("atscope")
	principal, byPrincipal := f.equal("principalId")
	if id, assigned := f.has("assignedto"); assigned {
		principal = id
		byPrincipal = true
	}

	kept := all[:0:0]
	for _, a := range all {
		above := rbac.Covers(a.Scope, r.scope)
		below := rbac.Covers(r.scope, a.Scope)
		if tenant != "" && a.Tenant != tenant || !above && (exact || !below) ||
			byPrincipal && !strings.EqualFold(principal, string(a.Principal)) {
			continue
		}
		kept = append(kept, a)
	}

	// A name is unique only at its scope.
	key := func(a gallery.RoleAssignment) string { return string(a.ID) + " " + gallery.FoldScope(a.Scope) }
	return paged(r, kept, key, func(a gallery.RoleAssignment) (any, error) {
		out := showAssignment(a)
		if strings.EqualFold(r.URL.Query().Get("$expand"), "principalName") {
			set(members(out, "properties"), "principalName", h.assigneeName(r, a))
		}
		return out, nil
	})
}

// assigneeName returns the name by which a role can be assigned to the principal, for $expand=principalName, which is
// an extension. It returns "" for a principal of another tenant, and ignores a name that an external user chose.
func (h *handler) assigneeName(r *request, a gallery.RoleAssignment) string {
	caller, _ := authn.From(r.Context())
	p, err := h.o.Services.Roles.PrincipalByID(r.Context(), a.Principal)
	switch {
	case err != nil || p.Tenant != a.Tenant || !caller.Operator() && caller.Tenant != p.Tenant:
		return ""
	case p.UserName != "" || p.Kind == gallery.KindUser && p.External != nil:
		return p.UserName
	}
	return p.Name
}

// assignment finds the role assignment in the path. One with another scope counts as missing.
func (h *handler) assignment(r *request) (gallery.RoleAssignment, error) {
	all, err := h.o.Services.Roles.RoleAssignments(r.Context())
	if err != nil {
		return gallery.RoleAssignment{}, err
	}
	for _, a := range all {
		if strings.EqualFold(string(a.ID), r.vars["id"]) && strings.EqualFold(a.Scope, r.scope) {
			return a, nil
		}
	}
	return gallery.RoleAssignment{}, fault.New(fault.AssignmentNotFound, "The role assignment '%s' is not found.", r.vars["id"])
}

func (h *handler) getAssignment(r *request) (answer, error) {
	a, err := h.assignment(r)
	if err != nil {
		return answer{}, err
	}
	return ok(showAssignment(a)).tagged(a.ETag), nil
}

func (h *handler) putAssignment(r *request) (answer, error) {
	var in struct {
		Properties struct {
			Role             string `json:"roleDefinitionId"`
			Principal        string `json:"principalId"`
			PrincipalType    string `json:"principalType"`
			Description      string `json:"description"`
			Condition        string `json:"condition"`
			ConditionVersion string `json:"conditionVersion"`
		} `json:"properties"`
	}
	if err := decodeBody(r, &in); err != nil {
		return answer{}, err
	}
	id := strings.ToLower(r.vars["id"])
	p := in.Properties
	if !gallery.ValidID(id) {
		return answer{}, fault.At(fault.InvalidParameter, "name", "The name of a role assignment must be a UUID.")
	}

	role := gallery.RoleID(strings.ToLower(p.Role[strings.LastIndexByte(p.Role, '/')+1:]))
	all, _, err := h.roles(r)
	if err != nil {
		return answer{}, err
	}
	if !slices.ContainsFunc(all, func(d gallery.RoleDefinition) bool { return d.ID == role }) {
		return answer{}, fault.At(fault.RoleDefinitionNotFound, "properties.roleDefinitionId",
			"The specified role definition with id '%s' does not exist.", role)
	}

	if err := rbac.ValidateScope(r.scope); err != nil {
		return answer{}, err
	}
	who, err := h.o.Services.Roles.PrincipalByID(r.Context(), gallery.PrincipalID(strings.ToLower(p.Principal)))
	if err != nil {
		return answer{}, fault.At(fault.PrincipalNotFound, "properties.principalId",
			"The principal '%s' does not exist in this cluster.", p.Principal)
	}

	was, missing := h.assignment(r)
	w, err := r.conditional(was.ETag)
	if err != nil {
		return answer{}, err
	}
	a, err := h.o.Services.Roles.PutRoleAssignment(r.Context(),
		gallery.RoleAssignment{
			ID:               gallery.AssignmentID(id),
			Tenant:           h.tenantOf(r),
			Scope:            r.scope,
			Principal:        who.ID,
			PrincipalKind:    who.Kind,
			Role:             role,
			Description:      p.Description,
			Condition:        p.Condition,
			ConditionVersion: p.ConditionVersion,
		}, w)
	if err != nil {
		return answer{}, err
	}

	status := http.StatusCreated
	if missing == nil {
		status = http.StatusOK
	}
	return answer{status: status, body: showAssignment(a)}.tagged(a.ETag), nil
}

func (h *handler) deleteAssignment(r *request) (answer, error) {
	a, missing := h.assignment(r)
	w, err := r.conditional(a.ETag)
	if err != nil {
		return answer{}, err
	}
	if missing != nil {
		return empty(http.StatusNoContent), nil
	}
	if err := h.o.Services.Roles.DeleteRoleAssignment(r.Context(), a, w); err != nil {
		return answer{}, err
	}
	return ok(showAssignment(a)), nil
}

// listPermissions lists what the caller may do at the scope.
func (h *handler) listPermissions(r *request) (answer, error) {
	value := []any{}
	for _, p := range h.o.Access.Permissions(r.Context(), r.scope) {
		value = append(value, permissionsOf([]gallery.Permission{gallery.Permission(p)})[0])
	}
	return pagedAsListed(r, value)
}
