// Package bucket reads the address of an S3 bucket, and explains the errors of its service.
package bucket
