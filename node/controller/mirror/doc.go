// Package mirror keeps images in step with files on other servers.
//
// A Checker in the mirror's region finds the file and its checksum, and reports them. For an unknown file, apply
// reserves a version number. The Publisher on the leader creates that version as an ordinary import. Apply ends the
// reservation in the entry that completes the import, so no step is repeated after a crash or a change of leader. That
// entry removes the version instead if the image has or had its content (gallery.BuildHistory).
//
// Nothing is checked or imported while expiry is held, because a restored state may lack revocations.
package mirror
