// Package service holds the use cases behind every API. It reads from the replicated state and turns writes into
// commands. Defaults, permissions on sources and retries live here, so /v1 and ARM behave alike.
//
// Methods follow one style:
//
//   - A method takes a context first and returns an error last. Only iterators, and annotations of a row that the
//     caller already has, return no error.
//   - A stored resource goes in and comes out as its gallery row, or as an api/resource type that adds derived fields
//     to the row. The API packages convert it. Where an input refers to another resource, the id field may hold a
//     name, which the service resolves.
//   - A computed report (cost, usage, the status of a region, store or member) and an action that is not the write of
//     one resource (bootstrap, drain, collect) use their api/v1 request and result types.
package service
