//go:build full

package compat

func init() { anyStage = allStages }
