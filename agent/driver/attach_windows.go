package driver

import (
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"

	"loggia/internal/shell"
)

// joinJob puts the agent, and so its future children, into a job that Windows kills when the agent ends.
var joinJob = sync.OnceFunc(func() {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	if _, err := windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits))); err == nil {
		_ = windows.AssignProcessToJobObject(job, windows.CurrentProcess())
	}
})

// runAttached runs a command that must not outlive the agent, because it would race with the next agent's commands.
func runAttached(cmd *shell.Cmd) error {
	joinJob()
	return cmd.Run()
}
