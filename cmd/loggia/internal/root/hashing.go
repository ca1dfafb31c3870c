package root

import (
	"os"

	"loggia/cmd/loggia/internal/output"
	"loggia/internal/clierr"
	"loggia/internal/digest"
)

// selectHashKernel selects the SHA-256 implementation (the kernel) that LOGGIA_SHA256 names, and warns if it fails its
// self-test.
func selectHashKernel(ui *output.Printer) error {
	if err := digest.SelectKernel(os.Getenv(digest.KernelVariable)); err != nil {
		return clierr.Usagef("%v", err)
	}
	if warning := digest.Kernel().Warning(); warning != "" {
		ui.Warn(warning)
	}
	return nil
}
