// Package s3 stores objects in one bucket of an S3 service.
//
// It is the only package that imports minio-go, and it guards against that library's pitfalls:
//   - Put sends one request of known size, never a multipart upload.
//   - Retries are left to package retry.
//   - The caller's buffer is not read after Put returns.
//   - An error document with status 200 is an error, and so is a truncated body.
package s3
