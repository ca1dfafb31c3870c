package appinstall

import (
	"strconv"

	"golang.org/x/sys/windows/registry"
)

// BootID returns a value that changes with each boot.
func BootID() (string, error) {
	const path = `SYSTEM\CurrentControlSet\Control\Session Manager\Memory Management\PrefetchParameters`
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, path, registry.QUERY_VALUE)
	if err != nil {
		return "", err
	}
	defer key.Close()
	id, _, err := key.GetIntegerValue("BootId")
	return strconv.FormatUint(id, 10), err
}
