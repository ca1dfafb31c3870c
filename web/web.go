// Package web embeds the console's browser code. It is served as written, without a build step.
package web

import "embed"

// Files holds the directory static.
//
//go:embed static
var Files embed.FS
