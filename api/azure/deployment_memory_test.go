package azure_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/api/azure"
	"loggia/api/azure/fault"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/steady"
)

func TestWaitingDeploymentsShareOneBudget(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		memory := azure.NewTemplateMemory(budget.UsualNode())
		w.ARM = azure.NewRegistry(azure.Options{Services: w.ForARM(), Access: w.Rights.Access, Log: slog.Default(),
			Clock: steady.System{}, TemplateMemory: memory})
		body := w.deployment("Incremental", `{variables: {v: "[length(map(range(0,30),lambda('i',padLeft(1,4000000))))]"},
			resources: [{type: "Microsoft.Compute/galleries/images/versions", apiVersion: "2023-07-03", name: "g/i/1.0.0",
			location: "north", properties: {publishingProfile: {targetRegions: [{name: "north"}, {name: "south"}]},
			storageProfile: {source: {id: "`+baseSnapshot+`"}}}}]}`, "")
		for _, suffix := range []string{"", "2", "3", "4"} {
			w.do("PUT", deploymentID+suffix, body)
		}
		w.lead(func() {
			if held := memory.Held() >> 20; held < 114 || held > 2*129 {
				t.Errorf("the runs hold %d MiB, want the memory of one or two", held)
			}
			began := time.Now()
			if w.do("POST", deploymentID+"3/cancel", ""); time.Since(began) > 0 {
				t.Errorf("a request waited %s behind its caller's runs", time.Since(began))
			}
			w.replicateBase("south", 1)
		})
		if left := len(w.Machine.View().RunningDeployments()); left > 0 || memory.Held() > 0 {
			t.Errorf("%d deployments still run and hold %d bytes", left, memory.Held())
		}
		w.deploymentIs("Succeeded")
	})
}

func TestDeploymentSizesAreLimitedBeforeCompression(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.contains(w.refused(fault.InvalidTemplate, "PUT", deploymentID, w.deployment("Incremental",
			`{resources: [], parameters: {p: {type: "string", defaultValue: "[padLeft(1,4000000)]"}}}`, "")), "2 MiB")
		w.contains(w.deploy(w.deployment("Incremental",
			`{resources: [], outputs: {o: {type: "string", value: "[padLeft(1,4000000)]"}}}`, ""), "Failed"), "2 MiB")

		// Earlier releases limited only the compressed size.
		var report bytes.Buffer
		packer := gzip.NewWriter(&report)
		fmt.Fprintf(packer, `{"parameters":{"p":{"value":"%s"}}}`, strings.Repeat(" ", 3<<20))
		w.Must(nil, packer.Close())
		ref := w.Machine.View().Deployments(w.Machine.View().Cluster().Subscription)[0].Ref
		w.Apply(&command.DeploymentStart{Ref: ref, Run: gallery.OperationID(uuid.NewString()), Report: command.Document{Data: report.Bytes()}})
		for _, id := range []string{deploymentID, strings.TrimSuffix(deploymentID, "/d")} {
			if got := fmt.Sprint(w.do("GET", id, "").Body); len(got) > 4096 || !strings.Contains(got, "too large to show") {
				t.Errorf("%s: got %d bytes: %.300s", id, len(got), got)
			}
		}
	})
}

func TestReadersSeeNoQueryAfterASpace(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.deploy(w.deployment("Incremental", `{parameters: {uri: {type: "string"}}, resources: [],
			outputs: {o: {type: "object", value: "[createObject(parameters('uri'), 1)]"}}}`,
			`uri: "https://files.example/a b.vhd?se=2030-01-01 00:00&sig=hidden"`), "Succeeded")
		result, err := w.ARM.Do(w.As("", "Reader", groupID), newCall("GET", deploymentID, ""))
		if got := fmt.Sprint(result.Body); err != nil || strings.Contains(got, "hidden") || strings.Count(got, "a b.vhd") != 2 {
			t.Errorf("got %s, %v", got, err)
		}
	})
}
