// Package config resolves the options of a node from flags, environment variables and a file.
package config
