// Package upload serves the uploads that this node receives. Each has a session, which holds the upload's claim.
package upload
