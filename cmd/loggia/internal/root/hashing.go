package root

import (
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/digest"
)

const (
	// oldKernelVariable also selects a kernel. Dockerfiles use the same name for the checksum of Loggia's download.
	oldKernelVariable = "LOGGIA_SHA256"
	// minChecksumLength is longer than any kernel's name, and shorter than a SHA-256 checksum in any notation.
	minChecksumLength = 32
)

// selectHashKernel selects the SHA-256 implementation (the kernel) that the environment names, and warns if it fails its
// self-test.
func selectHashKernel(ui *output.Printer) error {
	variable := digest.KernelVariable
	if param.Getenv(variable, "") == "" && len(param.Getenv(oldKernelVariable, "")) < minChecksumLength {
		variable = oldKernelVariable
	}
	if err := digest.SelectKernel(param.Getenv(variable, "")); err != nil {
		return clierr.Usagef("%s: %v", variable, err)
	}
	if warning := digest.Kernel().Warning(); warning != "" {
		ui.Warn(warning)
	}
	return nil
}
