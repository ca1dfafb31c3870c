package doctor

import (
	"fmt"

	"loggia/internal/digest"
)

// Hashing returns a finding that names the SHA-256 implementation (the kernel) that this process uses. It does not
// cover the nodes, which log theirs when they start.
func Hashing(kernel digest.Selection) Finding {
	f := Finding{
		Status:  OK,
		Check:   "hashing",
		Subject: "this machine",
		Detail:  fmt.Sprintf("SHA-256 kernel %s, %d at a time", kernel.Name, kernel.Lanes),
	}
	if warning := kernel.Warning(); warning != "" {
		f.Status = Warning
		f.Detail = warning
		f.Advice = fmt.Sprintf("Check this machine's CPU, microcode and hypervisor. To use the slower kernel without a warning, set %s=%s.",
			digest.KernelVariable, kernel.Name)
	}
	return f
}
