// Package ranged reads ranges of objects through presigned URLs. It connects only to the given origin and follows no
// redirects.
package ranged
