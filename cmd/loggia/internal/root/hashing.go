package root

import (
	"os"

	"loggia/cmd/loggia/internal/output"
	"loggia/internal/clierr"
	"loggia/internal/digest"
)

// selectHashKernel applies LOGGIA_SHA256, and warns if the kernel fails its self-test.
func selectHashKernel(ui *output.Printer) error {
	if err := digest.SelectKernel(os.Getenv(digest.KernelVariable)); err != nil {
		return clierr.Usagef("%v", err)
	}
	if warning := digest.Kernel().Warning(); warning != "" {
		ui.Warn(warning)
	}
	return nil
}
