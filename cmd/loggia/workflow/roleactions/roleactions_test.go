package roleactions

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"loggia/gallery/rbac"
)

func TestCheckException(t *testing.T) {
	for pattern, want := range map[string]string{
		"*":       "<nil>",
		"*/write": "<nil>",
		"microsoft.compute/GALLERIES/images/versions/delete":             "<nil>",
		"Microsoft.Compute/galleries/*/purge/action":                     "<nil>",
		"Microsoft.Compute/galleries/applications/versions/purge/action": "<nil>",
		"Microsoft.Compute/galleries/images/versions/create/action":      "<nil>",
		"Microsoft.Compute/virtualMachines/delete":                       "<nil>",
		"Microsoft.DevCenter/devcenters/galleries/write":                 "<nil>",
		"Loggia*/delete":                                    "<nil>",
		"galleries/images/versions/delete":                  "has no provider",
		"galleries*/delete":                                 "has no provider",
		"Microsoft.Compute/galleries/image/versions/delete": "matches no action",
		"Microsoft.Compute/gallery/*":                       "matches no action",
		"*/galleries/image/delete":                          "matches no action",
		"Loggia.Identity/token/*":                           "matches no action",
		"Loggia.Clutser/*":                                  "matches no action",
		"Microsoft.Compute/snapshots/delet":                 "must end in",
	} {
		if got := fmt.Sprint(CheckException(pattern)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", pattern, got, want)
		}
	}
}

func TestBuiltInRolesCanBeCopied(t *testing.T) {
	for _, role := range rbac.BuiltIns() {
		for _, pattern := range slices.Concat(role.Permissions[0].NotActions, role.Permissions[0].Actions) {
			if err := CheckException(pattern); err != nil {
				t.Errorf("%s of %s: %v", pattern, role.Name, err)
			}
		}
	}
}
