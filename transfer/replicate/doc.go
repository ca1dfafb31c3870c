// Package replicate copies one disk into a repository. It downloads only the missing data, from any sources that have it.
// See DESIGN.md.
package replicate
