// Package client is the Go client of Loggia's HTTP API.
package client
