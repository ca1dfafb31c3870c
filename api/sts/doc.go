// Package sts is the token service for OAuth 2.0 clients. It serves discovery documents, the token endpoint and the
// public signing keys.
package sts
