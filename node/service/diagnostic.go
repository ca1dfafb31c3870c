package service

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

// DiagnosticSettings lists the diagnostic settings of a scope.
func (s *Activity) DiagnosticSettings(_ context.Context, scope string) ([]gallery.DiagnosticSetting, error) {
	return values(s.o.State.View().DiagnosticSettings(scope)), nil
}

// DiagnosticSetting returns one diagnostic setting.
func (s *Activity) DiagnosticSetting(_ context.Context, scope, name string) (gallery.DiagnosticSetting, error) {
	return found(s.o.State.View().DiagnosticSetting(scope, name), "get diagnostic setting", name)
}

// PutDiagnosticSetting creates or replaces a diagnostic setting.
func (s *Activity) PutDiagnosticSetting(ctx context.Context, d gallery.DiagnosticSetting,
	w resource.Write) (gallery.DiagnosticSetting, error) {
	if err := cmp.Or(s.checkExport(ctx, d.Scope), d.Validate()); err != nil {
		return d, err
	}
	if offered := s.o.Destinations.OfferedTo(d.Scope); !slices.Contains(offered, d.Destination) {
		return d, errorf(gallery.ErrInvalid, "unknown destination %q (available: %s); the operator adds them under activity.destinations",
			d.Destination, cmp.Or(strings.Join(offered, ", "), "none"))
	}
	return commit[gallery.DiagnosticSetting](ctx, s.core, w, &command.DiagnosticPut{Setting: d, If: precondition(w)})
}

// RepeatSettingDeletion fails with ErrNotFound unless an earlier run of the caller's request has deleted a diagnostic setting.
func (s *Activity) RepeatSettingDeletion(ctx context.Context) error {
	if !s.repeated(ctx, command.KindDiagnosticDelete) {
		return gallery.ErrNotFound
	}
	return nil
}

// DeleteDiagnosticSetting deletes a diagnostic setting.
func (s *Activity) DeleteDiagnosticSetting(ctx context.Context, d gallery.DiagnosticSetting, w resource.Write) error {
	if err := s.checkExport(ctx, d.Scope); err != nil {
		return err
	}
	_, err := s.submit(ctx, w, &command.DiagnosticDelete{Scope: d.Scope, Name: d.Name, If: precondition(w)})
	return err
}

// checkExport requires the right to read everything that a setting at the scope exports.
func (s *Activity) checkExport(ctx context.Context, scope string) error {
	if scope == gallery.RootScope && !isOperator(ctx) {
		return errorf(gallery.ErrForbidden, "a diagnostic setting at the root scope covers all tenants and needs an operator token")
	}
	return s.o.Access.Allowed(ctx, actionReadActivity, scope, scope)
}
