package service_test

import (
	"errors"
	"slices"
	"testing"

	"loggia/api/resource"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/testing/harness/memservice"
)

func TestExportsDuringAnUpgradeOmitWhatOldNodesRefuse(t *testing.T) {
	c := memservice.NewAt(t, feature.Alerts-1)
	put := func(categories ...string) (gallery.DiagnosticSetting, error) {
		setting := gallery.DiagnosticSetting{Scope: gallery.RootScope, Name: "d", Destination: "siem", Categories: categories}
		return c.Services.Activity.PutDiagnosticSetting(c.Operator, setting, resource.Write{})
	}
	known := []string{gallery.CategoryAdministrative, gallery.CategorySecurity, gallery.CategoryDataAccess}
	if got, err := put(gallery.EventCategories()...); err != nil || !slices.Equal(got.Categories, known) {
		t.Errorf("all categories: %v, %v", got.Categories, err)
	}
	if _, err := put(gallery.CategoryAlert); !errors.Is(err, gallery.ErrNotAllowed) {
		t.Errorf("only alerts: %v", err)
	}
}
