// Package terminal prepares a terminal for escape sequences.
package terminal
