package azure_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"loggia/api/azure"
	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/testing/harness/memservice"
)

const groupID = "/subscriptions/" + string(memservice.Subscription) + "/resourceGroups/default"

func newCall(method, id, body string) azure.Call {
	return azure.Call{Method: method, ID: id, APIVersion: "2024-03-03", Body: json.RawMessage(cmp.Or(body, "null"))}
}

func TestRegistry(t *testing.T) {
	c := memservice.New(t)
	id := groupID + "/providers/Microsoft.Compute/galleries/g"
	create := newCall("PUT", id, `{"location":"north"}`)
	dryRun := func(call azure.Call) (azure.Result, error) {
		before := c.Machine.View().Index()
		call.DryRun = true
		result, err := c.ARM.Do(c.Operator, call)
		if c.Machine.View().Index() != before || result.Operation != "" {
			t.Errorf("the dry run of %s %s wrote something", call.Method, call.ID)
		}
		return result, err
	}
	if result, err := dryRun(create); err != nil || result.Status != 201 || result.Body["id"] != id {
		t.Errorf("dry run: %+v, %v", result, err)
	}
	for ctx, code := range map[context.Context]fault.Code{
		c.Operator:             fault.ResourceGroupNotFound,
		t.Context():            fault.AuthenticationFailed,
		c.As("", "Reader", ""): fault.AuthorizationFailed,
	} {
		if _, err := c.ARM.Do(ctx, create); !errors.Is(err, &fault.Fault{Code: code}) {
			t.Errorf("got %v, want %s", err, code)
		}
	}

	// Two writes inside one request must not share its idempotency key.
	ctx := resource.WithCaller(c.Operator, resource.Caller{RequestID: "outer"})
	c.Must(c.ARM.Do(ctx, newCall("PUT", groupID, `{"location":"north"}`)))
	result, err := c.ARM.Do(ctx, create)
	c.Must(nil, err)
	if done, err := c.ARM.Poll(ctx, memservice.Subscription, result.Operation); !done || err != nil {
		t.Errorf("operation: done %v, %v", done, err)
	}
	c.Must(dryRun(newCall("DELETE", id, "")))
	tags := id + "/providers/Microsoft.Resources/tags/default"
	if _, err := dryRun(newCall("DELETE", tags, "")); err == nil || c.ARM.Tracked(tags) || !c.ARM.Tracked(id) {
		t.Errorf("only the gallery is tracked and has dry runs; error %v", err)
	}
}

func TestOnlyWritersSeeSignatures(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	app := groupID + "/providers/Microsoft.Compute/galleries/g/applications/app"
	c.Must(c.ARM.Do(c.Operator, newCall("PUT", app, `{"location":"north","properties":{"supportedOSType":"Linux"}}`)))
	reader, writer := c.As("", "Reader", ""), c.As("", "Contributor", "")
	const link = "https://store.example/disk"
	for id, properties := range map[string]string{
		groupID + "/providers/Microsoft.Compute/snapshots/s": `{"creationData":{"createOption":"Import","sourceUri":"URL"}}`,
		image.Scope() + "/versions/1.0.0": `{"storageProfile":{"osDiskImage":{"source":{"uri":"URL"}},
"dataDiskImages":[{"lun":0,"source":{"uri":"URL&data"}}]}}`,
		app + "/versions/1.0.0": `{"publishingProfile":{"source":{"mediaLink":"URL","defaultConfigurationLink":"URL"},
"manageActions":{"install":"i","remove":"r"}}}`,
	} {
		links := strings.Count(properties, "URL")
		body := `{"location":"north","properties":` + strings.ReplaceAll(properties, "URL", link+"?sig=secret") + "}"
		c.Must(c.ARM.Do(writer, newCall("PUT", id, body)))
		c.Must(c.ARM.Do(writer, newCall("PUT", id+"/providers/Microsoft.Resources/tags/default", `{"properties":{"tags":{"a":"b"}}}`)))
		for _, path := range []string{id, id[:strings.LastIndex(id, "/")]} {
			for ctx, signatures := range map[context.Context]int{reader: 0, writer: links} {
				result, err := c.ARM.Do(ctx, newCall("GET", path, ""))
				if got := fmt.Sprint(result.Body); strings.Count(got, link) != links || strings.Count(got, "secret") != signatures {
					t.Errorf("GET %s: want %d links and %d signatures, got %s, %v", path, links, signatures, got, err)
				}
			}
		}
	}
}
