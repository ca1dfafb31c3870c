// Package gallery defines the domain types and their rules: names, versions, regions, replicas and `latest`.
//
// It is pure: it uses no clock, store or network. The integer keys in cbor tags are part of the log and snapshot
// formats. A key must never change its meaning, and new fields must use new keys and be omitted when empty.
package gallery
