// Package shell runs command lines with the operating system's shell.
package shell
