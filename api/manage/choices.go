package manage

import (
	"loggia/gallery"
	"loggia/internal/textinput"
)

// Enumerated fields are accepted in any case, as in ARM. These functions return the spelling that is stored.

func osType(s string) string { return textinput.Choice(s, gallery.OSLinux, gallery.OSWindows) }

func osState(s string) string {
	return textinput.Choice(s, gallery.StateGeneralized, gallery.StateSpecialized)
}

func generation(s string) string {
	return textinput.Choice(s, gallery.GenerationV1, gallery.GenerationV2)
}

func architecture(s string) string { return textinput.Choice(s, gallery.ArchX64, gallery.ArchArm64) }

func storageClass(s string) gallery.StorageClass {
	return textinput.Choice(s, gallery.StandardLRS, gallery.StandardZRS, gallery.PremiumLRS)
}

func priority(s string) gallery.Priority {
	return textinput.Choice(s, gallery.PriorityHigh, gallery.PriorityNormal, gallery.PriorityLow)
}

func seat(s string) gallery.Seat {
	return textinput.Choice(s, gallery.SeatVoter, gallery.SeatStandby, gallery.SeatWitness)
}

func principalKind(s string) gallery.PrincipalKind {
	return textinput.Choice(s, gallery.KindUser, gallery.KindGroup, gallery.KindServicePrincipal)
}

func regionAccessState(s string) gallery.RegionAccessState {
	return textinput.Choice(s, gallery.RegionAccessPending, gallery.RegionAccessApproved, gallery.RegionAccessDenied)
}

func violationCategory(s string) string {
	return textinput.Choice(s, "ImageFlaggedUnsafe", "CopyrightValidation", "IpTheft", "Other")
}

// assignChoice is assign for an enumerated field.
func assignChoice[T any](field *T, patch *string, spell func(string) T) {
	if patch != nil {
		*field = spell(*patch)
	}
}
