package gallery

import (
	"errors"
	"fmt"
	"testing"
)

// Each list has only invalid entries, so an error grows with the list if they are looked at.
func TestLongListsAreRefusedUnread(t *testing.T) {
	application := VersionRef{ImageRef: ImageRef{Kind: ArtifactApplication}}
	for name, validate := range map[string]func(n int) error{
		"regions": func(n int) error {
			return (&ImageVersion{Publishing: PublishingProfile{TargetRegions: make([]TargetRegion, n)}}).Validate()
		},
		"disks":    func(n int) error { return (&ImageVersion{Disks: make([]VersionDisk, n)}).Validate() },
		"imports":  func(n int) error { return (&ImageVersion{Imports: make([]DiskImport, n)}).Validate() },
		"blobs":    func(n int) error { return (&ImageVersion{Ref: application, Disks: make([]VersionDisk, n)}).Validate() },
		"features": func(n int) error { return (&Image{Features: make([]Feature, n)}).Validate() },
		"defaults": func(n int) error {
			return (&Image{Defaults: ImageDefaults{Regions: make([]DefaultRegion, n)}}).ValidateDefaults()
		},
		"groups":  func(n int) error { return (&Principal{Groups: make([]PrincipalID, n)}).Validate() },
		"secrets": func(n int) error { return (&Principal{Secrets: make([]Secret, n)}).Validate() },
		"keys":    func(n int) error { return (&Principal{Keys: make([]PublicKey, n)}).Validate() },
		"scopes":  func(n int) error { return (&RoleDefinition{AssignableScopes: make([]string, n)}).Validate() },
		"actions": func(n int) error {
			return (&RoleDefinition{Permissions: []Permission{{Actions: make([]string, n)}}}).Validate()
		},
		"feed images": func(n int) error { return (&Feed{Name: "f", Images: make([]ImageName, n)}).Validate() },
	} {
		long, longer := validate(300), validate(600)
		if !errors.Is(long, ErrInvalid) || long.Error() != fmt.Sprint(longer) {
			t.Errorf("%s: got %.300v", name, longer)
		}
	}
}
