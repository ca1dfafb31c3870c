// Package importer creates disks from URLs and from the disks of other domains. The nodes of the resource's region
// fetch the data and store it as an ordinary upload.
package importer
