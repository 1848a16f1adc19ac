// Package bucket parses the address of an S3 bucket, creates a client for it, and explains the errors of the storage service.
package bucket
