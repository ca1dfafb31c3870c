package complete

import (
	"strings"

	"github.com/spf13/cobra"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/gallery"
)

// commonChoices has the values of enumerated flags, by flag name.
var commonChoices = map[string][]string{
	"architecture":       {gallery.ArchX64, gallery.ArchArm64},
	"by":                 {"subscription", "gallery", "version", "region"},
	"category":           gallery.EventCategories(),
	"deltas":             {"auto", "always", "never"},
	"for":                {"all", "local"},
	"format":             {"raw", "qcow2", "vhd", "vhdx", "vmdk", "vdi"},
	"on-failure":         {"halt", "abort"},
	"generation":         {gallery.GenerationV1, gallery.GenerationV2},
	"hyper-v-generation": {gallery.GenerationV1, gallery.GenerationV2},
	"kind":               {"service", "user", "group"},
	"level":              {string(gallery.LockCanNotDelete), string(gallery.LockReadOnly)},
	"links":              {"auto", "always", "never"},
	"log-level":          {"debug", "info", "warn", "error"},
	"mode":               {"Incremental", "Complete"},
	"os-state":           {gallery.StateGeneralized, gallery.StateSpecialized},
	"os-type":            {gallery.OSLinux, gallery.OSWindows},
	"priority":           {"high", "normal", "low"},
	"seat":               {"voter", "standby", "witness"},
	"state":              {"Unknown", "InProgress", "Completed", "Failed"},
	"status":             {gallery.EventSucceeded, gallery.EventFailed, gallery.EventAccepted},
	"versions":           {"all", "unhealthy", "none"},
	"wait":               {"all", "local", "none"},
}

// The values of --state in version list and host list.
var (
	VersionStates = []string{"Unknown", "InProgress", "Completed", "Failed", "Unavailable", "Revoked"}
	HostStates    = []string{v1.HostNew, v1.HostOffline, v1.HostFailed, v1.HostUpdating, v1.HostReady,
		"revoked", "duplicate", "pinned", "away"}
)

// FlagChoices returns the values of an enumerated flag, or nil.
func FlagChoices(cmd *cobra.Command, flag string) []string {
	if flag != "format" && flag != "category" && flag != "state" {
		return commonChoices[flag]
	}
	switch top, _, _ := strings.Cut(input.SubcommandPath(cmd), " "); top + " --" + flag {
	case "pull --format", "bundle --format", "rescue --format": // what is written, not what is read
		return imagefile.OutputFormats
	case "version --state":
		return VersionStates
	case "host --state":
		return HostStates
	case "url --format":
		return []string{"raw", "qcow2", "vhd"}
	case "community --category":
		return []string{"ImageFlaggedUnsafe", "CopyrightValidation", "IpTheft", "Other"}
	}
	return commonChoices[flag]
}
