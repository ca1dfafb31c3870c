// Package schema describes every field of the ARM bodies: its type, its first api-version, and what a write keeps of
// it.
//
// It works on JSON trees and knows nothing about rows. Decode parses a request, Merge applies it to the stored tree,
// CheckCreate and CheckUpdate validate the result, and Render produces the response.
package schema
