package servercmd

import (
	"errors"
	"fmt"
	"os"

	"loggia/cmd/loggia/workflow/setup"
	"loggia/node"
	"loggia/node/config"
)

// checkConfig checks the options that were loaded from a file. Root can read every file, so it repeats the check as the
// user that runs the node.
func checkConfig(o config.Options, file string) error {
	if err := node.CheckConfig(o); err != nil {
		return err
	}
	return asOwnerOf(o.Data, func(user string) error {
		err := node.CheckConfig(o)
		if file == setup.SystemConfig { // any other may be a draft
			_, unreadable := os.ReadFile(file)
			err = errors.Join(unreadable, err)
		}
		if err != nil {
			return fmt.Errorf("%w\nthe node runs as %s, the owner of %s; let that user read the files, such as with chgrp and chmod 640",
				err, user, o.Data)
		}
		return nil
	})
}

// checkWritten checks that the service can use the file that loggia init has written.
func checkWritten(file string) error {
	if file != setup.SystemConfig {
		return nil
	}
	o, err := config.Load(file, func(string) (string, bool) { return "", false }, nil)
	if err != nil {
		return err
	}
	return checkConfig(o, file)
}
