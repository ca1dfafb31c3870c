// Package wan breaks and slows single network links between server processes, and checks that the regions that reach each
// other keep working. Each region has its own network namespace. It needs root, nft and tc, and is a stage of make test-gray.
package wan
