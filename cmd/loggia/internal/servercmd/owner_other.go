//go:build !linux

package servercmd

func asOwnerOf(string, func(user string) error) error { return nil }
