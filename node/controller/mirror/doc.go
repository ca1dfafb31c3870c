// Package mirror keeps images in step with files on other servers.
//
// A Checker in the mirror's region reads the checksum list and reports the checksum. For a new one, apply reserves a
// version number. The Publisher on the leader creates that version as an ordinary import. Apply ends the reservation in
// the entry that completes the import, so no step is repeated after a crash or a change of leader.
package mirror
