package azure_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"loggia/api/azure"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/testing/harness/memservice"
)

func TestProtectionRoutes(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	ref := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: 1}}
	disk := c.UploadDisk("north")
	c.Must(c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
		v.Disks, v.Tags = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}, map[string]string{"kept": "yes"}
		return nil
	}))
	const (
		g       = groupID + "/providers/Microsoft.Compute/galleries/g"
		version = g + "/images/i/versions/1.0.0"
		deleted = g + "/softdeletedartifacttypes/Images/artifacts/i/versions"
		locks   = "/providers/Microsoft.Authorization/locks"
		setting = "/providers/microsoft.insights/diagnosticSettings/d"
		freeze  = `{"properties":{"level":"readonly"}}`
		restore = `{"location":"north","properties":{"restore":true,"storageProfile":{}}}`
		export  = `{"properties":{"workspaceId":"/any/siem","logs":[{"categoryGroup":"allLogs","enabled":true}]}}`
	)
	sub, other := memservice.Subscription.Scope(), c.AddTenant("other").Scope()
	owner, contributor, foreign := c.As("", "Owner", "/"), c.As("", "Contributor", ""), c.As("other", "Owner", other)
	for _, step := range []struct {
		who                    context.Context
		method, id, body, want string
	}{
		{contributor, "PUT", g + locks + "/l", freeze, "AuthorizationFailed"},
		{owner, "PUT", g + locks + "/l", `{"properties":{"level":"x"}}`, "InvalidParameter"},
		{owner, "PUT", g + "x" + locks + "/l", freeze, "ResourceNotFound"},
		{owner, "PUT", g + locks + "/l", freeze, "status 201"},
		{owner, "PUT", g + locks + "/L", freeze, "status 200"},
		{owner, "GET", version + locks, "", "level:ReadOnly"},
		{owner, "GET", locks, "", "value:[]"},
		{foreign, "GET", g + locks, "", "AuthorizationFailed"},
		{owner, "DELETE", groupID, "", "ScopeLocked"},
		{owner, "DELETE", version + "/providers/Microsoft.Resources/tags/default", "", "ScopeLocked"},
		{owner, "POST", g + "/share", `{"operationType":"Reset"}`, "ScopeLocked"},
		{owner, "DELETE", g + locks + "/l", "", "status 200"},
		{owner, "DELETE", g + locks + "/l", "", "status 204"},

		{owner, "PATCH", g, `{"properties":{"softDeletePolicy":{"isSoftDeleteEnabled":true}}}`, "isSoftDeleteEnabled:true"},
		{owner, "DELETE", version, "", "status 202"},
		{owner, "GET", version, "", "ResourceNotFound"},
		{owner, "GET", deleted, "", "resourceArmId:" + version},
		{foreign, "GET", deleted, "", "SubscriptionNotFound"},
		{owner, "PUT", g + "/images/i/versions/2.0.0", restore, "ResourceNotFound"},
		{contributor, "PUT", version, restore, "kept:yes"},
		{contributor, "PUT", version, restore, "status 200"},
		{owner, "GET", deleted, "", "value:[]"},

		{owner, "PUT", setting, export, "AuthorizationFailed"},
		{foreign, "PUT", sub + setting, export, "AuthorizationFailed"},
		{owner, "PUT", g + setting, export, "InvalidParameter"},
		{owner, "PUT", sub + setting, strings.Replace(export, "siem", "else", 1), "available: siem"},
		{owner, "PUT", sub + setting, export, "destination:siem"},
		{c.Operator, "PUT", setting, export, "status 200"},
		{owner, "GET", sub + "/providers/Microsoft.Insights/eventtypes/management/values", "", "value:ScopeLocked"},
	} {
		result, err := c.ARM.Do(step.who, newCall(step.method, step.id, step.body))
		if got := fmt.Sprint("status ", result.Status, result.Body, err); !strings.Contains(got, step.want) {
			t.Errorf("%s %s: want %q in %.600s", step.method, step.id, step.want, got)
		}
	}

	for who, scope := range map[context.Context]string{foreign: other, contributor: sub, c.As("", "Reader", version): version} {
		page, err := c.Activity.Activity(who, v1.ActivityQuery{})
		if err != nil || len(page.Value) == 0 {
			t.Errorf("no events in %s: %v", scope, err)
		}
		for _, e := range page.Value {
			if !strings.HasPrefix(e.Resource, scope) {
				t.Errorf("a role on %s shows %+v", scope, e)
			}
		}
	}
	if _, err := c.Activity.Activity(owner, v1.ActivityQuery{Scope: other}); !errors.Is(err, gallery.ErrForbidden) {
		t.Errorf("a role at the root reads another tenant's log: %v", err)
	}
}

func TestOnlyACopyLogsItsSource(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	var events []gallery.Event
	w.ARM = azure.NewRegistry(azure.Options{Services: w.ForARM(), Access: w.Rights.Access, Log: slog.Default(), Clock: steady.System{},
		Record: func(e gallery.Event) { events = append(events, e) }})
	dryRun := newCall("PUT", w.versions+"1.0.0", fromBase)
	dryRun.DryRun = true
	w.Must(w.ARM.Do(w.Operator, dryRun))
	if _, err := w.ARM.Do(w.Operator, newCall("PUT", w.versions+"1.0.0", strings.Replace(fromBase, "north", "nowhere", 1))); err == nil {
		t.Fatal("created a version in an unknown region")
	}
	w.do("PUT", w.versions+"1.0.0", fromBase)
	w.do("PUT", w.versions+"1.0.0", fromBase)
	if len(events) != 1 || events[0].Resource != baseSnapshot || events[0].Category != gallery.CategoryDataAccess ||
		events[0].Operation != "Microsoft.Compute/snapshots/read" {
		t.Errorf("got %+v, want one read of the snapshot", events)
	}
}
