// Package terminal detects a terminal, and prepares it for escape sequences.
package terminal
